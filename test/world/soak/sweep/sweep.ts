/** Interrupts an edit at one step, follows it with one plain `up`, and inspects the simulation. */
import assert from "node:assert/strict";
import { strandedWorkers } from "../../engine/convergence";
import { isStep, type Matcher } from "../../engine/events";
import { isControllerName } from "../../engine/queries";
import { Scene } from "../../engine/scene";
import { hostsOf, type SceneProgram } from "../../engine/scene-program";
import { withSimulation } from "../../engine/setup";
import type { SimEvent } from "../../sim";
import { invariantViolations } from "../../sim/invariants";
import { Membership } from "../invariants/membership";
import { type Reaction, recoveryViolations, RETRY_SECONDS } from "../invariants/recovery";
import { type Setup, withSetup } from "../setup";
import type { SweptEdit } from "./edits";

export interface Interruption {
    /** The number of a step, from 1, or a matcher for it. */
    readonly at: number | Matcher;
    readonly next: Reaction;
    /** Presses Ctrl-C in place of the kill. */
    readonly cancels?: boolean;
    /** Presses Ctrl-C, and kills the run this many seconds later, as a CI system cancels a job. */
    readonly grace?: number | undefined;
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
const OTHER_EDIT = { pools: { pool: "w1 w4" } };

/** Plays one interruption in a new simulation. Requires `useVirtualTime`. */
export function sweepOnce(edit: SweptEdit, interruption: Interruption & Setup): Promise<SweepResult> {
    return withSimulation({ seed: 1 }, async (sim, stack) => {
        const scene = Scene.build(sim, stack, withSetup(edit.start, interruption));
        if (interruption.order !== undefined) stack.shuffleCalls(interruption.order);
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
    const { at, next, cancels, grace, refreshes, pause = RETRY_SECONDS, release } = interruption;
    const violations: string[] = [];
    const membership = new Membership(scene.sim, scene.stack, { report: (...found) => violations.push(...found) });
    scene.on((event) => membership.onEvent(event));
    const up: Scene["tryUp"] = async (program, options) => {
        membership.beforeCommand();
        return scene.tryUp(program, options).finally(() => membership.afterCommand());
    };
    if (edit.released !== undefined) await joinAndRelease(scene, edit.released, up);
    scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"], budget: { minAvailable: 1 } });
    const changes = edit.prepare(scene);
    const steps: SimEvent[] = [];
    let interruptions = 0;
    let killTimer: NodeJS.Timeout | undefined;
    const disarm = scene.on((event) => {
        if (isStep(event)) steps.push(event);
        if (typeof at === "number" ? steps.length < at : !at(event)) return;
        disarm();
        interruptions += 1;
        if (grace !== undefined) killTimer = setTimeout(scene.kill, grace * 1000);
        if (cancels || grace !== undefined) scene.cancel();
        else scene.kill();
    });
    const errors = await up(changes, { release });
    disarm();
    clearTimeout(killTimer);
    if (interruptions === 0 && (errors !== "" || typeof at !== "number"))
        return { steps, violations: [`the edit ended before its interruption: ${errors}`] };
    await scene.wait(pause);
    if (refreshes) await scene.refresh();
    const unrecovered = await recover(scene, up, edit, changes, next);
    return { steps, violations: [...violations, ...unrecovered] };
}

async function joinAndRelease(scene: Scene, worker: string, up: Scene["tryUp"]): Promise<void> {
    const { state } = scene.stack;
    const before = new Set(state.keys());
    assert.equal(await up({ pools: { pool: `w1 w2 - ${worker}` } }), "");
    for (const name of state.keys()) if (!before.has(name)) state.delete(name);
}

async function recover(
    scene: Scene,
    up: Scene["tryUp"],
    edit: SweptEdit,
    edited: Partial<SceneProgram>,
    next: Reaction,
): Promise<string[]> {
    const { sim } = scene;
    const isRevert = next !== "retry";
    const reverted = next === "other" ? (edit.other?.(scene) ?? OTHER_EDIT) : {};
    const changes = isRevert ? reverted : edited;
    const refusal = isRevert ? edit.refusalOfRevert?.(scene) : undefined;
    const errors = (await scene.preview(changes)) || (await up(changes));
    if (refusal !== undefined)
        return refusal.test(errors || scene.warnings)
            ? recover(scene, up, edit, edited, "retry")
            : [`the revert was not refused: ${errors}`];
    if (errors !== "") return [`up failed: ${errors}`];
    await scene.wait(SETTLE_SECONDS);

    const declared = hostsOf({ ...edit.start, ...changes });
    const hasWrongSigns = (name: string): boolean => edit.signs?.(sim.getHost(name), scene).includes(isRevert) === true;
    const wrongHosts = isRevert && edit.isEvent ? [] : declared.filter(hasWrongSigns);
    const unserved = declared.filter((name) => isControllerName(name) && !scene.served.includes(name));
    const violations = [
        ...invariantViolations(sim.world),
        ...recoveryViolations(sim, declared.concat(edit.released ?? [])),
        ...strandedWorkers(sim, declared),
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
