/** `--mode faults`: up to three stacks edit one cluster during faults. Once the faults end, repeating `up` must converge. */
import { subscribe } from "../../engine/events";
import { RunbookFollower } from "../../engine/runbook-follower";
import { addStack } from "../../engine/setup";
import type { Outcome, Stack, UpOptions } from "../../engine/stack";
import { RESOURCES } from "../../sim";
import { type Cluster, runOnRandomCluster } from "../cluster";
import type { Mode, Trial } from "../driver";
import { CHANGES, NodePrograms } from "../edits/node-programs";
import { FaultInjector } from "../faults/injector";
import { failuresAreJustified, noSecondCluster, RESTORE_RESOURCE, successesAreComplete } from "../invariants/outcomes";
import { TrialRandom } from "../random";

const ROUNDS = 5;
const SETTLE_SECONDS = 120;
/** The user retries a failing `up` this many times before opening the runbook. */
const RETRIES = 4;
/** Following this many runbook sections in turn must be enough. */
const MAX_SECTIONS = 4;
const MAX_RECOVERY_RUNS = 12;

export const faultsMode: Mode = (options) => {
    const traitsRandom = new TrialRandom(options);
    return runOnRandomCluster(options, new TrialRandom(options), { traitsRandom }, async (trial, cluster) => {
        const { sim, checker } = trial;
        const { planted } = options;
        const count = planted?.focus.stacks ?? drawStackCount(traitsRandom);
        const stacks = [trial.stack];
        while (stacks.length < count) stacks.push(await addStack(sim, `stack${stacks.length + 1}`, planted?.patches));
        checker.add(successesAreComplete(checker), noSecondCluster(checker), failuresAreJustified(checker, count));
        runPodsOnEveryNode(cluster);
        await new FaultScenario(trial, cluster, stacks).run();
    });
};

function drawStackCount(random: TrialRandom): number {
    const fraction = random.next();
    if (fraction < 0.12) return 3;
    return fraction < 0.4 ? 2 : 1;
}

class FaultScenario {
    private readonly injector: FaultInjector;
    private readonly programs: NodePrograms;

    constructor(
        private readonly trial: Trial,
        cluster: Cluster,
        private readonly stacks: readonly Stack[],
    ) {
        const { planted } = trial.options;
        // A quarter of the trials have no faults, so that nothing excuses a failure.
        const hasFaults = planted === undefined ? trial.random.chance(0.75) : planted.focus.faults !== undefined;
        this.injector = new FaultInjector(trial, stacks, hasFaults);
        this.programs = new NodePrograms(cluster, stacks, trial.random);
    }

    async run(): Promise<void> {
        const { trial, injector, stacks } = this;
        const { random, checker } = trial;
        const focus = trial.options.planted?.focus;
        const { faults, triggers, interrupts, change } = focus ?? {};
        // A planted bug that needs a fault gets one in most rounds, unless the fault must occur at a trigger.
        const focusedProbability = triggers !== undefined && !interrupts ? 0 : 0.8;
        const faultProbability = faults === undefined ? 0.35 : focusedProbability;
        await this.up(stacks);
        for (let round = 0; round < ROUNDS && checker.isClean; round += 1) {
            if (random.step(faultProbability)) injector.inject();
            if (random.step()) {
                const chosen = change !== undefined && random.chance(0.8) ? change : random.pick(CHANGES);
                injector.recentHost = this.programs.applyChange(chosen, injector.recentHost) ?? injector.recentHost;
            }
            if (random.step(0.4)) await trial.settle(SETTLE_SECONDS);
            if (random.step(0.25)) await this.refresh(random.pick(stacks));
            if (random.step(0.85)) injector.schedule();
            if (random.step()) await this.up(random.chance(0.5) ? stacks : [random.pick(stacks)]);
        }
        if (checker.isClean && (focus === undefined || interrupts)) await this.recover();
    }

    /** Repairs the faults, then repeats `up` and follows the runbook until nothing is left to do. */
    private async recover(): Promise<void> {
        const { trial, injector, programs, stacks } = this;
        const { sim, checker } = trial;
        injector.repairAll();
        const runbook = new RunbookFollower(sim, (repair, description) => {
            trial.note(description);
            checker.faults.inject(repair);
        });
        let outcomes: readonly Outcome[] = [];
        for (let runs = 0, refusals = 0; runs < MAX_RECOVERY_RUNS && refusals < RETRIES + MAX_SECTIONS; runs += 1) {
            await trial.settle(SETTLE_SECONDS);
            // If the faults have destroyed a majority of etcd's disks, only a backup can help.
            if (!sim.cluster.etcd.isAvailable) return;
            for (const stack of stacks) await this.refresh(stack);
            // The runbook advises this flag after a refusal, because a pending delete may unblock the refused step.
            outcomes = await this.up(stacks, { continueOnError: refusals > 0 });
            if (outcomes.length === 0 && !programs.deleteRestored()) return;
            if (outcomes.every(({ error }) => error === undefined)) continue;
            const deletes = outcomes.filter(({ method }) => method === "delete");
            const toRestore = deletes.filter(({ error }) => RESTORE_RESOURCE.test(error?.message ?? ""));
            for (const { node } of toRestore) programs.restore(node);
            if (toRestore.length > 0 || ++refusals < RETRIES) continue;
            // The user opens the runbook only for a fault that needs it, or for workers whose only controller was
            // removed. The provider must repair all other damage by itself.
            const isStranded = outcomes.some(({ error }) => /#stranded-workers$/.test(error?.message ?? ""));
            const topics = injector.needsRunbook || isStranded ? runbook.follow(outcomes) : [];
            if (topics.length === 0) break;
            trial.adviceFollowed.push(...topics);
        }
        for (const { node, method, error } of outcomes)
            checker.report(`${method} of ${node} never converges: ${error?.message ?? "every up repeats it"}`);
    }

    /** Runs `up` in these stacks concurrently. */
    private up(stacks: readonly Stack[], options: UpOptions = {}): Promise<readonly Outcome[]> {
        const { sim, checker } = this.trial;
        const runs = stacks.map((stack) => ({ stack, program: this.programs.programOf(stack) }));
        for (const { stack, program } of runs) {
            for (const name of program.keys()) {
                // A program may adopt a foreign node of this cluster if it newly declares the host, or repeats a join.
                const foreign = checker.faults.foreignNodes.get(sim.getHost(name));
                const isNew = (stack.state.get(name)?.outs["status"] ?? "joining") === "joining";
                if (isNew && foreign?.isInCluster === true) foreign.mayBeAdopted = true;
            }
        }
        const titles = runs.map(({ stack, program }) => `up of ${stack.name}: ${[...program.keys()].sort().join(" ")}`);
        const upAll = () => Promise.all(runs.map(({ stack, program }) => stack.up(program, options)));
        return this.runCommand(titles.join("; "), async () => (await upAll()).flat());
    }

    private refresh(stack: Stack): Promise<readonly Outcome[]> {
        return this.runCommand(`refresh of ${stack.name}`, () => stack.refresh());
    }

    /** Runs a command, and lets the cluster settle if the command was interrupted. */
    private async runCommand(title: string, run: () => Promise<readonly Outcome[]>): Promise<readonly Outcome[]> {
        const { faults } = this.trial.checker;
        const { interruptions } = faults;
        const outcomes = await this.trial.runCommand(title, run);
        if (faults.interruptions > interruptions) await this.trial.settle(SETTLE_SECONDS);
        return outcomes;
    }
}

/** Gives each Ready Node a DaemonSet pod, and a pod that is slow to terminate. */
function runPodsOnEveryNode({ sim, running }: Cluster): void {
    // Nodes become Ready in no fixed order, so these choices must not consume the trial's random numbers.
    const random = new TrialRandom({ seed: 0 }, 1);
    const addPods = (node: string): void => {
        const { store } = sim.cluster;
        const exists = (name: string): boolean => store.get(RESOURCES.pods, name, "default") !== undefined;
        if (store.get(RESOURCES.nodes, node) === undefined || exists(`app-${node}`)) return;
        sim.addPod(node, { name: `app-${node}`, terminationSeconds: random.chance(0.3) ? 60 : 1 + random.below(20) });
        if (!exists(`agent-${node}`)) sim.addPod(node, { name: `agent-${node}`, ownerKind: "DaemonSet" });
    };
    for (const name of running) addPods(sim.getHost(name).hostName);
    subscribe(sim, ({ kind, detail }) => {
        const node = kind === "node" ? /^(\S+) Ready$/.exec(detail)?.[1] : undefined;
        if (node !== undefined) sim.world.clock.after(0, () => addPods(node));
    });
}
