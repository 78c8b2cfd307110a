/** `--mode operator`: a hurried user changes a busy cluster, and interrupts, retries, reverts or follows the advice in errors. */
import { isReset } from "../../engine/events";
import { MOVE_STEPS } from "../../engine/move-steps";
import { isControllerName, isCordoned, isWorkerName } from "../../engine/queries";
import { BALANCER_HOOKS, Scene, type SceneStart } from "../../engine/scene";
import { hostsOf, namesIn, type SceneProgram, workersOf } from "../../engine/scene-program";
import { launchUnmanaged, terminateUnmanaged, ZONE } from "../../sim";
import { forcesInterruptions, type Mode, runTrial, SCANNED_OUTPUT, type Trial, type TrialOptions } from "../driver";
import { type ChangeRequest, type Layout, REQUESTS, zoneOf } from "../edits/requests";
import type { Repair } from "../faults/temporary";
import { WORKLOAD_TRIGGERS } from "../faults/triggers";
import { WORKLOAD_FAULTS } from "../faults/workloads";
import { claimDeletions } from "../invariants/claim-deletions";
import { LossInvariants } from "../invariants/losses";
import { Membership } from "../invariants/membership";
import { PreviewAgreement } from "../invariants/preview";
import { recoveryViolations } from "../invariants/recovery";
import { volumeContents } from "../invariants/volume-contents";
import { WorkloadInvariants } from "../invariants/workloads";
import { claimsOn, deployApplications, describeApplication, GPU, MANAGED } from "../workloads/applications";
import { UserIntent } from "../workloads/intent";
import { mayBeRefused } from "../workloads/refusals";
import { advisedRules, deployWithRules } from "../workloads/rules";

/** The pod garbage collector and the slowest application need this time. */
const SETTLE_SECONDS = 120;
/** Matches an override that an error advises: an environment variable that names the hosts whose loss is accepted. */
const OVERRIDE_ADVICE = /(PULUMI_MKE_\w+)='?([^\s'`]+)'?(?=[^`\n]* pulumi up)/g;
const RECREATE_ALL = { volumes: "recreate", synced: "ready" } as const;
const DISCARD_ALL = { volumes: "discard" } as const;

export const operatorMode: Mode = (options) => runTrial(options, scenario);

/**
 * Whether the user is a CI job that meets no fault: it previews every edit, and runs `up` once. The seed decides, so that
 * the other seeds draw the same cases with and without this part.
 */
function testsOneRun({ seed, planted }: TrialOptions): boolean {
    return planted === undefined ? seed % 4 === 0 : planted.focus.testsOneRun === true;
}

async function scenario(trial: Trial): Promise<void> {
    const { random } = trial;
    // Replacing workers has the most ways to harm an application.
    const replacements = REQUESTS.filter(({ title }) => /^(replace|rebuild)/.test(title));
    const favoured = replacements.filter(({ changesControllers }) => !changesControllers);
    const request = random.pick([...REQUESTS, ...favoured, ...favoured]);
    const isOneRun = testsOneRun(trial.options);
    const plain = isOneRun && random.pick([true, true, "by position", false] as const);
    if (isOneRun) trial.recordTestedCase(`one run for each edit, with ${plain ? "plain resources" : "components"}`);
    const start = {
        plain,
        cp: request.changesControllers ? "c1 c2 c3" : "c1",
        pools: { blue: random.pick(["w1 w2", "w1 w2", "w1 w2 w3"]) },
        balancer: random.pick(["nlb", "nlb", "spread"] as const),
        plane: { hooks: BALANCER_HOOKS },
        all: { hooks: { beforeStop: ["echo stop"], afterStart: ["echo start"] } },
    } satisfies SceneStart;
    trial.recordTestedCase(request.title, `: ${hostsOf(start).join(" ")}, balancer ${start.balancer}`);
    const scene = await Scene.adopt(trial.sim, trial.stack, start);
    const intent = new UserIntent(scene, request.kind, start);
    await new SimulatedUser(trial, scene, intent).carryOut(start, request);
}

/** The person who runs Pulumi. */
class SimulatedUser {
    private readonly losses: LossInvariants;
    private readonly workloads: WorkloadInvariants;
    /** The program before the request, which a revert restores. */
    private previousProgram: SceneProgram;
    /** The overrides that are exported in the user's shell. */
    private env: Record<string, string> = {};
    /** The errors of the latest run. */
    private errors = "";
    private readonly repairs = new Map<string, Repair>();
    private readonly agreement: PreviewAgreement;
    private readonly isOneRun: boolean;

    constructor(
        private readonly trial: Trial,
        private readonly scene: Scene,
        private readonly intent: UserIntent,
    ) {
        this.previousProgram = intent.program;
        this.isOneRun = testsOneRun(trial.options);
        this.agreement = new PreviewAgreement(scene, trial);
        this.losses = new LossInvariants(scene, intent, trial.checker);
        this.workloads = new WorkloadInvariants(scene, intent, this.losses, trial.checker);
        trial.checker.add(
            this.losses,
            this.workloads,
            new Membership(trial.sim, trial.stack, trial.checker),
            claimDeletions(scene, intent, trial),
            volumeContents(scene, this.losses, trial),
            this.agreement,
        );
    }

    /** Deploys applications, runs the request under random faults and interruptions, and reacts until it succeeds. */
    async carryOut(start: SceneProgram & Layout, request: ChangeRequest): Promise<void> {
        const { scene, intent, workloads } = this;
        const { random, checker } = this.trial;
        const goal = { ...start, ...request.change(start) };
        this.deployApplications();
        const hasDatabase = scene.apps.all.some(({ options }) => options.name.startsWith("database"));
        const addsMove = this.isOneRun && this.trial.drawTestCase(0.6, "the request adds a move rule");
        if (addsMove) {
            deployWithRules(scene.apps, random, workersOf(start), intent.kind);
        } else if ([1, 2].includes(this.trial.options.seed % 5)) {
            // The seed decides, so that the other seeds draw the same cases with and without this part.
            this.trial.recordTestedCase("drain.rules");
            intent.rules = deployWithRules(scene.apps, random, workersOf(start), intent.kind);
        } else if (random.step(hasDatabase ? 0.65 : 0.1)) {
            if (random.chance(0.3)) intent.concurrency = 2;
            const rule = random.chance(0.8) ? RECREATE_ALL : DISCARD_ALL;
            this.trial.recordTestedCase(`one "${rule.volumes}" rule for all volumes`);
            intent.rules = [rule];
        }
        // A pool that is dropped has only the permissions that an earlier run has stored.
        this.previousProgram = intent.program = { ...start, ...request.prepare?.(start) };
        checker.require(await this.up(), "refused: a run that removes nothing failed");
        intent.program = goal;
        if (addsMove) intent.rules = [{ volumes: "move" }];
        if (random.step(0.2)) this.startAutoscaler();
        // An undisturbed request shows whether the provider refuses too much.
        const isDisturbed = random.step(0.75) && !this.isOneRun;
        const injectFault = random.step(0.75) && isDisturbed ? this.planFault(start, goal) : undefined;
        if (workloads.active && request.prepare) await scene.wait(SETTLE_SECONDS);
        const isRisky = mayBeRefused(scene, intent);
        this.losses.takeBaseline();
        const isFaultPending = injectFault !== undefined && !workloads.active;
        const isInterrupted =
            (random.step(isFaultPending ? 0.8 : 0.6) && isDisturbed) || forcesInterruptions(this.trial.options);
        let hasSucceeded = await this.up({ isInterrupted, isPreviewed: injectFault === undefined });
        injectFault?.();
        const isHarmless = injectFault === undefined && checker.faults.interruptions === 0 && !isRisky;
        if (isHarmless) this.trial.recordTestedCase("a request that must succeed");
        checker.require(hasSucceeded || !isHarmless, "refused: a harmless request failed");
        const mustRecover = injectFault === undefined && !isRisky;
        for (let round = 0; round < 2 && !hasSucceeded && checker.isClean; round += 1) {
            if (!random.step(round === 0 ? 1 : 0.4)) continue;
            const { interruptions } = checker.faults;
            hasSucceeded = await this.react();
            if (mustRecover && checker.faults.interruptions === interruptions)
                checker.require(hasSucceeded, "stuck: the run after an interruption failed");
        }
        if (checker.isClean && (!hasSucceeded || workloads.active)) await this.converge();
    }

    private deployApplications(): void {
        const { scene, intent } = this;
        const { random } = this.trial;
        const workers = workersOf(intent.program);
        const delay = random.step(0.3) ? random.pick([10, 25]) : 0;
        if (delay > 0) this.trial.recordTestedCase("labels arrive late", `, after ${delay} s`);
        scene.apps.driverSeconds = delay;
        for (const { name } of scene.sim.hosts) {
            const labels = { [ZONE]: zoneOf(name), ...(isWorkerName(name) && MANAGED) };
            scene.apps.label(name, labels, scene.node(name) ? 0 : delay);
        }
        scene.apps.label("w1", GPU);
        if (intent.kind === "replacement") scene.apps.label("w4", GPU);
        deployApplications(scene.apps, random, workers);
        this.trial.note(scene.apps.all.map(describeApplication).join(", "));
        // The claims of an erased host are deleted, as the local volume provisioner's cleanup controller does.
        scene.on((event) => {
            const { host = "" } = event;
            if (!isReset(event) || hostsOf(intent.program).includes(host)) return;
            for (const app of scene.apps.all)
                for (const claim of claimsOn(app, host)) scene.sim.world.clock.after(30, () => app.deleteClaim(claim));
        });
    }

    /** Launches an unmanaged Node every minute for five minutes, and terminates each Node after 70 s. */
    private startAutoscaler(): void {
        const { sim } = this.scene;
        this.trial.recordTestedCase("an autoscaler runs");
        for (let minute = 0; minute < 5; minute += 1) {
            sim.world.clock.after(minute * 60, () => launchUnmanaged(sim, `auto${minute}`));
            sim.world.clock.after(minute * 60 + 70, () => terminateUnmanaged(sim, `auto${minute}`));
        }
    }

    /** Plans a random fault. Returns a function that injects the fault now, unless it has already begun. */
    private planFault(start: SceneProgram, goal: SceneProgram): () => void {
        const { scene } = this;
        const { random } = this.trial;
        const added = hostsOf(goal).filter((name) => !hostsOf(start).includes(name));
        const removed = hostsOf(start).filter((name) => !hostsOf(goal).includes(name));
        const rebooted = goal.plane?.maintenance ? namesIn(goal.cp) : workersOf(goal);
        const oldNodes = removed.length > 0 ? removed : rebooted;
        const hosts = {
            "new nodes": added,
            "new workers": added.filter(isWorkerName),
            "new controllers": added.filter(isControllerName),
            "old nodes": oldNodes,
            "old workers": oldNodes.filter(isWorkerName),
        };
        const fault = random.pick(WORKLOAD_FAULTS.filter(({ targets }) => hosts[targets].length > 0));
        const candidates = hosts[fault.targets];
        // Several dead controllers would cost the quorum, whatever the provider does.
        const mayAffectAll = fault.disablesNode !== true || candidates.every(isWorkerName);
        const victims = mayAffectAll && random.chance(0.6) ? candidates : [random.pick(candidates)];
        // A late fault begins during the first run, or between the first and the second run.
        const when = fault.mayBeLate ? random.pick(["before", "during", "between", "between"]) : "before";
        const inject = (): void => {
            if (this.repairs.size > 0) return;
            this.trial.recordTestedCase(fault.title, ` on ${victims.join(" ")}`);
            this.workloads.onFault({ fault, victims, beganAt: when === "before" ? undefined : scene.sim.now });
            for (const name of victims) this.repairs.set(name, fault.inject(scene, name));
        };
        if (when === "before") inject();
        if (when === "during") this.atRandomTrigger(inject);
        return inject;
    }

    /** Runs the action shortly after a random kind of event. Returns a function that cancels the action. */
    private atRandomTrigger(action: (trigger: string) => void): () => void {
        const mayMove = this.intent.rules.some(({ volumes }) => volumes === "move");
        const isDuringMove = mayMove && this.trial.random.chance(0.75);
        const [trigger, matches] = this.trial.random.pick(
            Object.entries(isDuringMove ? MOVE_STEPS : WORKLOAD_TRIGGERS),
        );
        const delay = this.trial.random.pick([0, 0.5, 0.5, 3, 20]);
        let cancel = this.scene.once(matches, () => {
            const timer = this.scene.sim.world.clock.after(delay, () => action(`${delay} s after ${trigger}`));
            cancel = () => timer.cancel();
        });
        return () => cancel();
    }

    /** Retries, reverts or follows the advice after a failed run. Returns whether the next run succeeds. */
    private async react(): Promise<boolean> {
        const { scene, intent, previousProgram } = this;
        const { random, checker } = this.trial;
        await scene.wait(random.pick([10, SETTLE_SECONDS, SETTLE_SECONDS]));
        const seesCordon = hostsOf(previousProgram).some((name) => isCordoned(scene.node(name)));
        const reaction =
            seesCordon && random.chance(0.5) ? "revert" : random.pick(["retry", "revert", "advice", "advice"]);
        if (reaction === "revert" && intent.program !== previousProgram) this.revert();
        // This error asks for a program edit before its override. The user skips the edit, so the error may repeat.
        const skipsEdit = this.errors.includes("delete it from the program. After that, run");
        const advice = reaction === "advice" ? await this.followAdvice() : undefined;
        const hasSucceeded = await this.up({ isInterrupted: random.chance(0.15) && !this.isOneRun });
        if (advice === undefined || skipsEdit) return hasSucceeded;
        const isRepeated = advisedRules(this.errors).has(advice) || this.advisedOverrides === advice;
        checker.require(!isRepeated, `advice: ${advice} was followed, and is advised again`);
        return hasSucceeded;
    }

    private get advisedOverrides(): string | undefined {
        return this.errors.match(OVERRIDE_ADVICE)?.join();
    }

    private revert(): void {
        const { intent } = this;
        this.trial.recordTestedCase("a revert");
        intent.program = this.previousProgram;
        // Erased hosts join again, but the hosts that were never erased replace nothing. The provider may therefore see
        // the removal of the new nodes as a shrink, and only the rules of a shrink are certain to apply.
        if (intent.kind === "replacement") intent.kind = "shrink";
        this.losses.takeBaseline({ isRevert: true });
    }

    /** Returns the advice, or undefined if the latest errors advise nothing new. */
    private async followAdvice(): Promise<string | undefined> {
        const { errors, intent, trial } = this;
        const rules = advisedRules(errors);
        const [firstRule] = rules.keys();
        if (firstRule !== undefined && trial.random.chance(0.7)) {
            trial.recordTestedCase("a rule is pasted", `: ${firstRule}`);
            intent.rules = [...rules.values(), ...intent.rules];
            if (!errors.includes("revert the change, put")) return firstRule;
            const { program, kind } = intent;
            this.revert();
            if (!(await this.up())) return undefined;
            Object.assign(intent, { program, kind });
            this.losses.takeBaseline({ isRevert: true });
            return firstRule;
        }
        const before = JSON.stringify(this.env);
        for (const [, variable = "", names = ""] of this.errors.matchAll(OVERRIDE_ADVICE)) {
            const accepted = this.env[variable]?.split(",") ?? [];
            this.env[variable] = [...new Set([...accepted, ...names.split(",")])].join();
            trial.adviceFollowed.push(variable);
        }
        return JSON.stringify(this.env) === before ? undefined : this.advisedOverrides;
    }

    /** Repairs the fault, after which only a volume may still need an override. */
    private async converge(): Promise<void> {
        const { scene } = this;
        const declaredDead = this.env["PULUMI_MKE_REMOVE_UNREACHABLE"]?.split(",") ?? [];
        for (const [name, repair] of this.repairs) {
            const host = scene.sim.getHost(name);
            // A machine that was declared dead and removed must not return with its disk.
            if (declaredDead.includes(host.address) && !scene.node(name))
                host.replaceWithBlankMachine({ keepsHostKey: true });
            else repair();
        }
        this.trial.note("every cause is removed");
        this.workloads.active = undefined;
        this.env = {};
        await scene.wait(SETTLE_SECONDS);
        while (!(await this.up())) {
            if (this.errors.includes("Get the other replicas Ready first")) await scene.wait(SETTLE_SECONDS);
            if (!mayBeRefused(scene, this.intent) || (await this.followAdvice()) === undefined) {
                this.trial.checker.report("stuck: a run failed after every cause was removed");
                return;
            }
        }
    }

    /** Plans a kill or Ctrl-C for the current run. Returns a function that cancels the interruption. */
    private planInterruption(): () => void {
        const { trial, scene } = this;
        const isKill = trial.random.chance(0.5);
        return this.atRandomTrigger((when) => {
            trial.recordTestedCase(isKill ? "a kill" : "Ctrl-C", `, ${when}`);
            if (isKill) {
                trial.kill();
            } else {
                trial.checker.faults.interruptions += 1;
                scene.cancel();
            }
        });
    }

    private get program(): SceneProgram {
        const { program, drain } = this.intent;
        return { ...program, all: { ...program.all, drain } };
    }

    /** Returns whether the run exited 0. */
    private async up({ isInterrupted = false, isPreviewed = this.isOneRun } = {}): Promise<boolean> {
        const { trial, scene, intent, env, program } = this;
        intent.accepted = Object.values(env).flatMap((names) => names.split(","));
        if (isPreviewed) await this.agreement.preview(program, undefined, env);
        const { interruptions } = trial.checker.faults;
        await trial.runCommand(`up ${JSON.stringify(env)}`, async () => {
            const cancel = isInterrupted ? this.planInterruption() : undefined;
            this.errors = await scene.tryUp(program, { env, ...SCANNED_OUTPUT });
            cancel?.();
            return scene.outcomes;
        });
        trial.note(`  usable: ${scene.usable.join(" ")}; erased: ${scene.erased.join(" ")}\n${scene.warnings}`);
        if (this.errors !== "" || trial.checker.faults.interruptions > interruptions) return false;
        await trial.settle(SETTLE_SECONDS);
        if (this.workloads.active === undefined)
            trial.checker.report(...recoveryViolations(trial.sim, hostsOf(program)));
        if (this.isOneRun) await this.requireFinished();
        return true;
    }

    /** A run that exits 0 must leave no work for the next. */
    private async requireFinished(): Promise<void> {
        const { trial, scene } = this;
        const outcomes = await trial.runCommand("the same up again", async () => {
            await scene.tryUp(this.program, SCANNED_OUTPUT);
            return scene.outcomes;
        });
        trial.checker.requireNoWork(outcomes);
    }
}
