/** Interrupts an edit at one step, retries or reverts it with one plain `up`, and inspects the simulation. */
import { isStep, type Matcher } from "../../engine/events";
import { isControllerName } from "../../engine/queries";
import { Scene } from "../../engine/scene";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";
import { withSimulation } from "../../engine/setup";
import type { SimEvent } from "../../sim";
import { invariantViolations } from "../../sim/invariants";
import { Recovery, RETRY_SECONDS } from "../invariants/recovery";
import type { SweptEdit } from "./edits";

export interface Interruption {
    /** The number of a step, from 1, or a matcher for it. */
    readonly at: number | Matcher;
    readonly next: "retry" | "revert";
    /** Presses Ctrl-C in place of the kill. */
    readonly cancels?: boolean;
    /** As `pulumi up --refresh`. */
    readonly refreshes?: boolean;
    /** The seconds between the two runs. Default: `RETRY_SECONDS`. */
    readonly pause?: number | undefined;
    /** Another built version of this package, which adopts the cluster and plays the interrupted run. */
    readonly release?: string | undefined;
}

export interface SweepResult {
    /** The steps up to the interruption. */
    readonly steps: readonly SimEvent[];
    readonly violations: readonly string[];
}

/** Pods start and the balancer admits a target within this time. */
const SETTLE_SECONDS = 60;

/** Plays one interruption in a new simulation. Requires `useVirtualTime`. */
export function sweepOnce(edit: SweptEdit, interruption: Interruption): Promise<SweepResult> {
    return withSimulation({ seed: 1 }, async (sim, stack) => {
        const scene = Scene.build(sim, stack, edit.start);
        await scene.up({}, { release: interruption.release });
        return interruptAndRecover(scene, edit, interruption);
    });
}

/** The scene must have adopted `edit.start`. */
export async function interruptAndRecover(
    scene: Scene,
    edit: SweptEdit,
    interruption: Interruption,
): Promise<SweepResult> {
    const { at, next, cancels, refreshes, pause = RETRY_SECONDS, release } = interruption;
    scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"], budget: { minAvailable: 1 } });
    const changes = edit.prepare(scene);
    const steps: SimEvent[] = [];
    const recovery = new Recovery(scene.sim, scene.stack);
    let interruptions = 0;
    const disarm = scene.on((event) => {
        if (isStep(event)) steps.push(event);
        if (typeof at === "number" ? steps.length < at : !at(event)) return;
        disarm();
        interruptions += 1;
        if (cancels) return scene.cancel();
        recovery.noteKill();
        scene.kill();
    });
    const errors = await scene.tryUp(changes, { release });
    disarm();
    if (interruptions === 0 && (errors !== "" || typeof at !== "number"))
        return { steps, violations: [`the edit ended before its interruption: ${errors}`] };
    await scene.wait(pause);
    if (refreshes) await scene.refresh();
    return { steps, violations: await recover(scene, recovery, edit, changes, next === "revert") };
}

async function recover(
    scene: Scene,
    recovery: Recovery,
    edit: SweptEdit,
    edited: Partial<SceneProgram>,
    isRevert: boolean,
): Promise<string[]> {
    const { sim } = scene;
    const changes = isRevert ? {} : edited;
    const refusal = isRevert ? edit.refusalOfRevert?.(scene) : undefined;
    const errors = (await scene.preview(changes)) || (await scene.tryUp(changes));
    if (refusal !== undefined)
        return refusal.test(errors || scene.warnings)
            ? recover(scene, recovery, edit, edited, false)
            : [`the revert was not refused: ${errors}`];
    if (errors !== "") return [`up failed: ${errors}`];
    await scene.wait(SETTLE_SECONDS);

    const declared = hostsOf({ ...edit.start, ...changes });
    const hasWrongSigns = (name: string): boolean => edit.signs?.(sim.getHost(name), scene).includes(isRevert) === true;
    const wrongHosts = isRevert && edit.isEvent ? [] : declared.filter(hasWrongSigns);
    const unserved = declared.filter((name) => isControllerName(name) && !scene.served.includes(name));
    const violations = [
        ...invariantViolations(sim.world),
        ...recovery.violations(declared, scene.log),
        ...wrongHosts.map((name) => `${name} ${isRevert ? "still has" : "lacks"} the edit`),
        ...unserved.map((name) => `${name} is out of the load balancer`),
        ...scene.apps.all.flatMap(({ title, serving, replicas, claims }) => [
            ...(serving < replicas ? [`${title} has ${serving} of ${replicas} replicas`] : []),
            ...claims.contents.staleReads.map((read) => `stale data was read: ${read}`),
        ]),
    ];
    if (violations.length > 0) return violations;
    await scene.preview(changes);
    return scene.outcomes.map(({ method, node }) => `a further up would ${method} ${node}`);
}
