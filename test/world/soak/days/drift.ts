/** A manual change from the table of drift, which precedes the edit in every third trial. */
import { isObject } from "../../../../provider/model/raw-object";
import type { DriftRow } from "../../engine/drift/row";
import { DRIFT_TABLE } from "../../engine/drift/table";
import type { Scene } from "../../engine/scene";
import type { SceneProgram } from "../../engine/scene-program";
import { isWorkerName } from "../../engine/queries";
import type { TrialOptions } from "../driver";
import { TrialRandom } from "../random";

/** The cluster's nodes are adopted, and `prepare` is written for the cluster of the table's own test. */
const ROWS = DRIFT_TABLE.filter(({ origins, prepare }) => origins?.includes("adopted") !== false && !prepare);
/** The conditions affect w2 and w3. */
const HOSTS = { controller: ["c1", "c2", "c3"], worker: ["w1"] };
/** No step of a trial has this stream, so the trial's other choices are the same with and without drift. */
const STREAM = -1;

export interface ManualChange {
    readonly row: DriftRow;
    readonly host: string;
    readonly isRefreshed: boolean;
    /** The edit also labels the node, so that it gets an update even if the change is about other nodes. */
    readonly isLabelled: boolean;
}

export function drawManualChange({ seed, planted }: TrialOptions): ManualChange | undefined {
    const only = planted?.focus.drift;
    if (planted === undefined ? seed % 3 !== 1 : only === undefined) return undefined;
    const random = new TrialRandom({ seed }, STREAM);
    const row = random.pick(ROWS.filter(({ change }) => only?.test(change) !== false));
    const host = random.pick(HOSTS[random.pick(row.roles ?? (["controller", "worker"] as const))]);
    return { row, host, isRefreshed: seed % 2 === 0, isLabelled: random.chance(0.75) };
}

/** Returns the administrator's repair, which does nothing if the row leaves the repair to `up`. */
export async function makeManualChange({ row, host }: ManualChange, scene: Scene): Promise<() => unknown> {
    const machine = scene.sim.getHost(host);
    const result = await row.make(machine, scene);
    const undo = typeof result === "function" ? (result as DriftRow["undo"]) : row.undo;
    return () => undo?.(machine, scene);
}

/** Declares the values that the administrator is going to change. */
export function withDeclaredValues(program: SceneProgram, { row: { inputs = {} }, host }: ManualChange): SceneProgram {
    return merge(program, isWorkerName(host) ? { args: { pool: inputs } } : { plane: inputs }) as SceneProgram;
}

export function withLabel(program: SceneProgram, { row, host, isLabelled }: ManualChange): SceneProgram {
    const labels = merge(row.inputs?.labels, { team: "shop" }) as Record<string, string>;
    return isLabelled ? { ...program, per: { [host]: { labels } } } : program;
}

function merge(base: unknown, added: unknown): unknown {
    if (!isObject(base) || !isObject(added)) return added;
    return { ...base, ...Object.fromEntries(Object.keys(added).map((key) => [key, merge(base[key], added[key])])) };
}
