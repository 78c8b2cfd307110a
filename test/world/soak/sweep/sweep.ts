/** Interrupts an edit at one step, retries or reverts it with one plain `up`, and inspects the simulation. */
import { differences } from "../../engine/convergence";
import { isChange, type Matcher } from "../../engine/events";
import { leftovers } from "../../engine/leftovers";
import { isControllerName } from "../../engine/queries";
import { Scene } from "../../engine/scene";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";
import { withSimulation } from "../../engine/setup";
import type { SimEvent } from "../../sim";
import { invariantViolations } from "../../sim/invariants";
import type { SweptEdit } from "./edits";

export interface Interruption {
    /** The number of a step, from 1, or a matcher for it. */
    readonly at: number | Matcher;
    readonly next: "retry" | "revert";
    /** Presses Ctrl-C in place of the kill. */
    readonly cancels?: boolean;
    /** As `pulumi up --refresh`. */
    readonly refreshes?: boolean;
    /** The seconds between the two runs. Default: 10, so the locks of a killed run have not expired. */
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

/** A step is any change, apart from the many writes that renew a lock. */
export const isStep: Matcher = (event) => isChange(event) && !/^PUT .*\/leases\/pulumi-mke-/.test(event.detail);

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
    const { at, next, cancels, refreshes, pause = 10, release } = interruption;
    scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"], budget: { minAvailable: 1 } });
    const changes = edit.prepare(scene);
    const steps: SimEvent[] = [];
    let interruptions = 0;
    const disarm = scene.on((event) => {
        if (isStep(event)) steps.push(event);
        if (typeof at === "number" ? steps.length < at : !at(event)) return;
        disarm();
        interruptions += 1;
        (cancels ? scene.cancel : scene.kill)();
    });
    const errors = await scene.tryUp(changes, { release });
    disarm();
    if (interruptions === 0 && (errors !== "" || typeof at !== "number"))
        return { steps, violations: [`the edit ended before its interruption: ${errors}`] };
    await scene.wait(pause);
    if (refreshes) await scene.refresh();
    return { steps, violations: await recover(scene, edit, changes, next === "revert") };
}

async function recover(
    scene: Scene,
    edit: SweptEdit,
    edited: Partial<SceneProgram>,
    isRevert: boolean,
): Promise<string[]> {
    const { sim } = scene;
    const changes = isRevert ? {} : edited;
    const refusal = isRevert ? edit.refusalOfRevert?.(scene) : undefined;
    const errors = (await scene.preview(changes)) || (await scene.tryUp(changes));
    if (refusal !== undefined)
        return refusal.test(errors) ? recover(scene, edit, edited, false) : [`the revert was not refused: ${errors}`];
    if (errors !== "") return [`up failed: ${errors}`];
    const { warnings } = scene;
    await scene.wait(SETTLE_SECONDS);

    const declared = hostsOf({ ...edit.start, ...changes });
    // Pulumi stores nothing of a killed create, so no resource can remove its node. The run must report the node.
    const strays = hostsOf({ ...edit.start, ...edited }).filter((name) => !declared.includes(name) && scene.node(name));
    const reported = strays.filter((name) => new RegExp(`\\b${name}\\b`).test(warnings));
    const hasWrongSigns = (name: string): boolean => edit.signs?.(sim.getHost(name), scene).includes(isRevert) === true;
    const wrongHosts = isRevert && edit.isEvent ? [] : declared.filter(hasWrongSigns);
    const unserved = declared.filter((name) => isControllerName(name) && !scene.served.includes(name));
    const violations = [
        ...invariantViolations(sim.world),
        ...differences(sim, [...declared, ...reported]),
        ...leftovers(sim, declared),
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
