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
    const traits = new TrialRandom(options);
    return runOnRandomCluster(options, new TrialRandom(options), { traits }, async (trial, cluster) => {
        const { planted } = options;
        const fraction = traits.next();
        const count = planted?.focus.stacks ?? (fraction < 0.12 ? 3 : fraction < 0.4 ? 2 : 1);
        const stacks = [trial.stack];
        while (stacks.length < count)
            stacks.push(await addStack(trial.sim, `stack${stacks.length + 1}`, planted?.patches));
        const { checker } = trial;
        checker.add(successesAreComplete(checker), noSecondCluster(checker), failuresAreJustified(checker, count > 1));
        runPodsOnEveryNode(cluster);
        await new FaultScenario(trial, cluster, stacks).run();
    });
};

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
        const { faults, triggers, kills, change } = trial.options.planted?.focus ?? {};
        const injectsOnlyAtTriggers = triggers !== undefined && kills !== true;
        const faultProbability = faults === undefined ? 0.35 : injectsOnlyAtTriggers ? 0 : 0.8;
        await this.up(stacks);
        for (let round = 0; round < ROUNDS && checker.isClean; round += 1) {
            if (random.step(faultProbability)) injector.inject();
            if (random.step()) {
                const chosen = change !== undefined && random.chance(0.8) ? change : random.pick(CHANGES);
                injector.recentHost = this.programs.change(chosen, injector.recentHost) ?? injector.recentHost;
            }
            if (random.step(0.4)) await trial.settle(SETTLE_SECONDS);
            if (random.step(0.25)) await this.refresh(random.pick(stacks));
            if (random.step(0.85)) injector.schedule();
            if (random.step()) await this.up(random.chance(0.5) ? stacks : [random.pick(stacks)]);
        }
        if (checker.isClean && kills !== false) await this.recover();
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
        let last: readonly Outcome[] = [];
        for (let runs = 0, refusals = 0; runs < MAX_RECOVERY_RUNS && refusals < RETRIES + MAX_SECTIONS; runs += 1) {
            await trial.settle(SETTLE_SECONDS);
            // If the faults have destroyed a majority of etcd's disks, only a backup can help.
            if (!sim.cluster.etcd.isAvailable) return;
            for (const stack of stacks) await this.refresh(stack);
            // The runbook advises this flag after a refusal, because a pending delete may unblock the refused step.
            last = await this.up(stacks, { continueOnError: refusals > 0 });
            if (last.length === 0 && !programs.deleteRestored()) return;
            if (last.every(({ error }) => error === undefined)) continue;
            const lost = last.filter(
                ({ what, error }) => what === "delete" && RESTORE_RESOURCE.test(error?.message ?? ""),
            );
            for (const { node } of lost) programs.restore(node);
            if (lost.length > 0 || ++refusals < RETRIES) continue;
            // The user opens the runbook only for a fault that needs it, or for workers whose only controller was
            // removed. The provider must repair all other damage by itself.
            const isStranded = last.some(({ error }) => /#stranded-workers$/.test(error?.message ?? ""));
            const topics = injector.needsRunbook || isStranded ? runbook.follow(last) : [];
            if (topics.length === 0) break;
            trial.runbooksAndOverridesUsed.push(...topics);
        }
        for (const { node, what, error } of last)
            checker.report(`${what} of ${node} never converges: ${error?.message ?? "every up repeats it"}`);
    }

    /** Runs `up` in these stacks concurrently. */
    private up(stacks: readonly Stack[], options: UpOptions = {}): Promise<readonly Outcome[]> {
        const { sim, checker } = this.trial;
        const runs = stacks.map((stack) => ({ stack, program: this.programs.of(stack) }));
        for (const { stack, program } of runs) {
            for (const name of program.keys()) {
                // A program may adopt a foreign node of this cluster if it newly declares the host, or repeats a join.
                const foreign = checker.faults.foreign.get(sim.getHost(name));
                const isNew = (stack.state.get(name)?.outs["status"] ?? "joining") === "joining";
                if (isNew && foreign?.isInCluster === true) foreign.mayBeAdopted = true;
            }
        }
        const titles = runs.map(({ stack, program }) => `up of ${stack.name}: ${[...program.keys()].sort().join(" ")}`);
        return this.command(titles.join("; "), async () =>
            (await Promise.all(runs.map(({ stack, program }) => stack.up(program, options)))).flat(),
        );
    }

    private refresh(stack: Stack): Promise<readonly Outcome[]> {
        return this.command(`refresh of ${stack.name}`, () => stack.refresh());
    }

    private async command(title: string, run: () => Promise<readonly Outcome[]>): Promise<readonly Outcome[]> {
        const { faults } = this.trial.checker;
        const { interruptions } = faults;
        const outcomes = await this.trial.command(title, run);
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
