/** A hurried operator changes a busy cluster: interrupts, retries without reading, reverts, and pastes the commands that errors quote. */
import { launchUnmanaged, terminateUnmanaged, ZONE } from "../../sim";
import { Dice } from "../dice";
import type { LifeReport, Lives, Lot } from "../life";
import { HOOKS, isReset, Scene, type SceneStart } from "../../engine/scene";
import { hostsOf, namesIn, type SceneProgram, workersOf } from "../../engine/scene-program";
import { claimsOn, deployApplications, describeApplication, GPU, MANAGED } from "./applications";
import { checkClaimDeletions } from "./claim-deletions";
import { Intent, type Protection } from "./intent";
import { OperatorJudge } from "./judge";
import { mayBeRefused } from "./refusals";
import { type Layout, type Request, REQUESTS, zoneOf } from "./requests";
import { MOMENTS, SETBACKS } from "./setbacks";

/** Enough for the pod garbage collector and the slowest application. */
const SETTLE_SECONDS = 120;
/** A killed run's longest lock expires in this time. */
const LOCK_SECONDS = 960;
const RECREATE = '`drain.deleteLocalData: "recreate"`';
const OVERRIDE = /(PULUMI_MKE_\w+)='?([^\s'`]+)'?(?=[^`\n]* pulumi up)/g;

interface Report extends LifeReport {
    readonly violations: string[];
    readonly trace: string[];
    readonly struck: string[];
    readonly held: string[];
}

export async function operatorLife(
    { seed, without = new Set(), protection: chosen }: Lot,
    lives: Lives,
): Promise<LifeReport> {
    const dice = new Dice(seed, without);
    // Replacing workers has the most ways to harm an application.
    const favoured = REQUESTS.filter(
        ({ title, changesControllers }) => /^(replace|rebuild)/.test(title) && !changesControllers,
    );
    const request = dice.pick([...REQUESTS, ...favoured, ...favoured]);
    const start = {
        cp: request.changesControllers ? "c1 c2 c3" : "c1",
        pools: { blue: dice.pick(["w1 w2", "w1 w2", "w1 w2 w3"]) },
        balancer: dice.pick(["nlb", "nlb", "spread"] as const),
        plane: { hooks: HOOKS },
        all: { hooks: { beforeStop: ["echo stop"], afterStart: ["echo start"] } },
    } satisfies SceneStart;
    const protection = chosen ?? dice.pick<Protection>(["strict", "standard"]);
    const trace = [`${request.title}: ${hostsOf(start).join(" ")}, balancer ${start.balancer}, ${protection}`];
    const report: Report = {
        violations: [],
        trace,
        struck: [request.title, `protection ${protection}`],
        held: [],
        acts: 0,
    };
    await Scene.use(
        seed,
        start,
        (scene) => {
            const intent = new Intent(scene, protection, request.kind, start);
            return new Operator(scene, intent, dice, { report, lives }).work(start, request);
        },
        lives.planted?.edits,
    ).catch((error: unknown) => report.violations.push(String(error)));
    return { ...report, violations: [...new Set(report.violations)], acts: dice.acts };
}

class Operator {
    private readonly judge: OperatorJudge;
    /** The program before the request, which a revert restores. */
    private previous: SceneProgram;
    private readonly managed = new Set<string>();
    /** The overrides that are exported in the operator's shell. */
    private env: Record<string, string> = {};
    /** Of the latest run. */
    private errors = "";
    private readonly repairs = new Map<string, () => void>();
    private interruptions = 0;
    private locksExpireAt = 0;

    constructor(
        private readonly scene: Scene,
        private readonly intent: Intent,
        private readonly dice: Dice,
        private readonly results: { readonly report: Report; readonly lives: Lives },
    ) {
        const { violations } = results.report;
        this.previous = intent.program;
        this.judge = new OperatorJudge(scene, intent, violations);
        checkClaimDeletions(
            scene,
            intent,
            (violation) => violations.push(violation),
            () => this.count("a claim is deleted"),
        );
        for (const name of hostsOf(intent.program)) this.managed.add(name);
    }

    async work(start: SceneProgram & Layout, request: Request): Promise<void> {
        const { scene, dice, judge, intent } = this;
        const goal = { ...start, ...request.change(start) };
        this.deployApplications();
        if (dice.act(scene.apps.all.some(({ options }) => options.name.startsWith("database")) ? 0.65 : 0.1)) {
            if (dice.chance(0.3)) intent.concurrency = 2;
            this.setDeleteLocalData(dice.chance(0.8) ? "recreate" : true);
        }
        // A pool that is dropped has only the inputs that an earlier run has stored.
        this.previous = intent.program = { ...start, ...request.prepare?.(start) };
        judge.require(await this.up(false), "refused: a run that removes nothing failed");
        intent.program = goal;
        if (dice.act(0.2)) this.startAutoscaler();
        // An undisturbed request shows whether the provider refuses too much.
        const isDisturbed = dice.act(0.75);
        const afterFirstRun = dice.act(0.75) && isDisturbed ? this.planSetback(start, goal) : undefined;
        if (judge.strike && request.prepare) await scene.wait(SETTLE_SECONDS);
        const isRisky = mayBeRefused(scene, intent);
        judge.losses.takeBaseline();
        let hasSucceeded = await this.up(dice.act(afterFirstRun && !judge.strike ? 0.8 : 0.6) && isDisturbed);
        afterFirstRun?.();
        const isHarmless = afterFirstRun === undefined && this.interruptions === 0 && !isRisky;
        if (isHarmless) this.count("a request that must succeed");
        judge.require(hasSucceeded || !isHarmless, "refused: a harmless request failed");
        for (let round = 0; round < 2 && !hasSucceeded && judge.violations.length === 0; round += 1)
            if (dice.act(round === 0 ? 1 : 0.4)) hasSucceeded = await this.react();
        if (judge.violations.length === 0 && (!hasSucceeded || judge.strike)) await this.converge();
        if (judge.violations.length > 0) return;
        if (afterFirstRun === undefined) judge.checkAvailability();
        judge.atEnd(this.managed);
    }

    private deployApplications(): void {
        const { scene, dice, intent } = this;
        const workers = workersOf(intent.program);
        const delay = dice.act(0.3) ? dice.pick([10, 25]) : 0;
        if (delay > 0) this.count("labels arrive late", `, after ${delay} s`);
        scene.apps.driverSeconds = delay;
        for (const { name } of scene.sim.hosts)
            scene.apps.label(
                name,
                { [ZONE]: zoneOf(name), ...(name.startsWith("w") && MANAGED) },
                scene.node(name) ? 0 : delay,
            );
        scene.apps.label("w1", GPU);
        deployApplications(scene.apps, dice, workers);
        this.note(scene.apps.all.map(describeApplication).join(", "));
        // As the local volume provisioner's cleanup controller does.
        scene.on((event) => {
            for (const app of isReset(event) && !hostsOf(intent.program).includes(event.host ?? "")
                ? scene.apps.all
                : [])
                for (const claim of claimsOn(app, event.host ?? ""))
                    scene.sim.world.clock.after(30, () => app.deleteClaim(claim));
        });
    }

    private startAutoscaler(): void {
        const { sim } = this.scene;
        this.count("an autoscaler runs");
        for (let at = 0; at < 5; at += 1) {
            sim.world.clock.after(at * 60, () => launchUnmanaged(sim, `auto${at}`));
            sim.world.clock.after(at * 60 + 70, () => terminateUnmanaged(sim, `auto${at}`));
        }
    }

    /** Returns a function that strikes now, unless the setback has already begun. */
    private planSetback(start: SceneProgram, goal: SceneProgram): () => void {
        const { scene, dice, judge } = this;
        const added = hostsOf(goal).filter((name) => !hostsOf(start).includes(name));
        const removed = hostsOf(start).filter((name) => !hostsOf(goal).includes(name));
        const rebooted = goal.plane?.maintenance ? namesIn(goal.cp) : workersOf(goal);
        const old = removed.length > 0 ? removed : rebooted;
        const isWorker = (name: string): boolean => name.startsWith("w");
        const hosts = {
            "new nodes": added,
            "new workers": added.filter(isWorker),
            "new controllers": added.filter((name) => !isWorker(name)),
            "old nodes": old,
            "old workers": old.filter(isWorker),
        };
        const setback = dice.pick(SETBACKS.filter(({ strikes }) => hosts[strikes].length > 0));
        const candidates = hosts[setback.strikes];
        // Several dead controllers would cost the quorum, whatever the provider does.
        const mayStrikeAll = setback.disables !== true || candidates.every(isWorker);
        const victims = mayStrikeAll && dice.chance(0.6) ? candidates : [dice.pick(candidates)];
        const when = setback.mayBeLate ? dice.pick(["before", "during", "between", "between"]) : "before";
        const strike = (): void => {
            if (this.repairs.size > 0) return;
            this.count(setback.title, ` on ${victims.join(" ")}`);
            judge.strike = { setback, victims, at: when === "before" ? undefined : scene.sim.now };
            judge.losses.hasLateFailure = when !== "before";
            for (const name of victims) this.repairs.set(name, setback.cause(scene, name));
        };
        if (when === "before") strike();
        if (when === "during") this.atSomeMoment(strike);
        return strike;
    }

    /** Returns a function that calls the action off. */
    private atSomeMoment(action: (moment: string) => void): () => void {
        const [moment, matches] = this.dice.pick(Object.entries(MOMENTS));
        const delay = this.dice.pick([0, 0.5, 0.5, 3, 20]);
        let callOff = this.scene.once(matches, () => {
            const timer = this.scene.sim.world.clock.after(delay, () => action(`${delay} s after ${moment}`));
            callOff = () => timer.cancel();
        });
        return () => callOff();
    }

    private async react(): Promise<boolean> {
        const { scene, dice, judge, intent, previous } = this;
        await scene.wait(dice.pick([10, SETTLE_SECONDS, SETTLE_SECONDS]));
        const seesCordon = hostsOf(previous).some((name) => scene.node(name)?.spec?.["unschedulable"] === true);
        const reaction = seesCordon && dice.chance(0.5) ? "revert" : dice.pick(["retry", "revert", "advice", "advice"]);
        if (reaction === "revert" && intent.program !== previous) await this.revert();
        if (reaction === "advice" && this.errors.includes("`pulumi up --refresh`")) await scene.refresh();
        // The operator pastes this override without the edit that must precede it, so the refusal rightly stays.
        const skipsEdit = this.errors.includes("delete it from the program; then run");
        const advice = reaction === "advice" ? await this.followAdvice() : undefined;
        const hasSucceeded = await this.up(dice.chance(0.15));
        const isRepeated =
            advice === RECREATE ? this.errors.includes(advice) : this.errors.match(OVERRIDE)?.join() === advice;
        judge.require(
            advice === undefined || skipsEdit || !isRepeated,
            `advice: ${advice} was followed, and is advised again`,
        );
        return hasSucceeded;
    }

    private async revert(): Promise<void> {
        const { scene, intent, judge } = this;
        this.count("a revert");
        intent.program = this.previous;
        // Hosts that were erased join again, but the others replace nothing. So only the rules of a shrink are certain to apply.
        if (intent.kind === "replacement") intent.kind = "shrink";
        judge.losses.takeBaseline({ isRevert: true });
        await scene.refresh();
    }

    /** Returns the advice, or undefined if the latest errors advise nothing new. */
    private async followAdvice(): Promise<string | undefined> {
        const { errors, intent, dice } = this;
        if (errors.includes(RECREATE) && intent.deleteLocalData !== "recreate" && dice.chance(0.7)) {
            this.setDeleteLocalData("recreate");
            if (!errors.includes(`revert the change, store ${RECREATE}`)) return RECREATE;
            const { program, kind } = intent;
            await this.revert();
            if (!(await this.up(false))) return undefined;
            Object.assign(intent, { program, kind });
            this.judge.losses.takeBaseline({ isRevert: true });
            return RECREATE;
        }
        const before = JSON.stringify(this.env);
        for (const [, variable = "", names = ""] of this.errors.matchAll(OVERRIDE)) {
            this.env[variable] = [...new Set([...(this.env[variable]?.split(",") ?? []), ...names.split(",")])].join();
            this.results.report.held.push(variable);
        }
        return JSON.stringify(this.env) === before ? undefined : errors.match(OVERRIDE)?.join();
    }

    private setDeleteLocalData(value: true | "recreate"): void {
        this.count(`drain.deleteLocalData is ${value}`);
        this.intent.deleteLocalData = value;
    }

    /** Removes the cause. Only a volume may still need an override. */
    private async converge(): Promise<void> {
        const { scene, judge } = this;
        const givenUp = this.env["PULUMI_MKE_REMOVE_UNREACHABLE"]?.split(",") ?? [];
        for (const [name, repair] of this.repairs) {
            const host = scene.sim.find(name);
            // A machine that was declared dead and removed must not return with its disk.
            if (givenUp.includes(host.address) && !scene.node(name)) host.wipe();
            else repair();
        }
        this.note("every cause is removed");
        judge.strike = undefined;
        this.env = {};
        await scene.wait(Math.max(SETTLE_SECONDS, this.locksExpireAt - scene.sim.now));
        for (let failures = 0; failures < 2;) {
            if (await this.up(false)) return;
            if (this.errors.includes("Get the other replicas Ready first")) await scene.wait(SETTLE_SECONDS);
            if (!mayBeRefused(scene, this.intent) || (await this.followAdvice()) === undefined) failures += 1;
            if (this.errors.includes("`pulumi up --refresh`")) await scene.refresh();
        }
        judge.require(false, "stuck: two runs failed after every cause was removed");
    }

    private planInterruption(): () => void {
        const { scene } = this;
        const isKill = this.dice.chance(0.5);
        return this.atSomeMoment((moment) => {
            this.count(isKill ? "a kill" : "Ctrl-C", `, ${moment}`);
            this.interruptions += 1;
            if (!isKill) return scene.cancel();
            this.locksExpireAt = scene.sim.now + LOCK_SECONDS;
            scene.kill();
        });
    }

    /** Returns whether the run exited 0. */
    private async up(interrupts: boolean): Promise<boolean> {
        const { scene, judge, intent, env } = this;
        this.note([...Object.entries(env).map((entry) => entry.join("=")), "pulumi up"].join(" "));
        intent.accepted = Object.values(env).flatMap((names) => names.split(","));
        judge.losses.beforeRun();
        const program = { ...intent.program, all: { ...intent.program.all, drain: intent.drain } };
        const before = this.interruptions;
        const callOff = interrupts ? this.planInterruption() : undefined;
        // The soak searches its standard output for secrets.
        this.errors = await scene.tryUp(program, { env, onOutput: (text) => void process.stdout.write(text) });
        callOff?.();
        this.results.lives.operations += scene.outcomes.length;
        for (const { node, what, error } of scene.outcomes) this.note(`  ${what} ${node}: ${error?.message ?? "done"}`);
        for (const line of scene.warnings.split("\n").filter(Boolean)) this.note(`  ${line}`);
        this.note(`  usable: ${scene.usable.join(" ")}; erased: ${scene.erased.join(" ")}`);
        const stored = [...scene.stack.state.values()].map(({ outs }) => outs["host"]);
        for (const { name, address } of scene.sim.hosts) if (stored.includes(address)) this.managed.add(name);
        judge.afterRun();
        if (this.errors !== "" || this.interruptions > before) return false;
        await scene.wait(SETTLE_SECONDS);
        judge.afterSuccess();
        return true;
    }

    private count(what: string, detail = ""): void {
        this.results.report.struck.push(what);
        this.note(what + detail);
    }

    private note(text: string): void {
        this.results.report.trace.push(`${this.scene.sim.now.toFixed(0)} s: ${text.replace(/\s*\n\s*/g, " ")}`);
    }
}
