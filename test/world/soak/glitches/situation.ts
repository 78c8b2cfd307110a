/** A row of the glitch sweep, and the clusters, edits and applications that rows share. */
import type { LossKind } from "../../../../provider/decide/workloads/protection";
import type { Scene, SceneStart } from "../../engine/scene";
import { hostsOf, type SceneProgram, type SharedInputs } from "../../engine/scene-program";
import type { UpOptions } from "../../engine/stack";
import type { AppOptions } from "../../sim/apps/manifests";

export interface Situation {
    /** The program is made of plain resources, behind a network load balancer. */
    readonly start: SceneStart;
    /** Runs after the adoption, two minutes before the edit. */
    readonly prepare?: (scene: Scene) => void | Promise<void>;
    /** The hosts that `prepare` joins, and that no program lists. */
    readonly strays?: readonly string[];
    /** `prepare` itself breaks an invariant, as with a second cluster. The run must add no violation. */
    readonly startsBroken?: true;
    readonly edit: Partial<SceneProgram>;
    readonly options?: UpOptions;
    /** Runs in place of the edit's `up`, and returns the errors. */
    readonly command?: (scene: Scene) => Promise<string>;
    /** The guard's error. Without it, the edit must succeed. */
    readonly refusal?: RegExp;
    /** The guard refuses before the drain, which a brief glitch must not change. */
    readonly evictsNothing?: true;
    /** What the guard presumes, such as who leads. If a glitch ends that before the drain, the removal is right. */
    readonly premise?: (scene: Scene) => boolean;
    /** The kind of loss, and the name of the removal check, that cause the refusal. */
    readonly loss?: LossKind;
    readonly check?: string;
}

/** The hosts that may be in the cluster before the edit. */
export function firstHostsOf({ start, strays = [] }: Situation): string[] {
    return [...hostsOf(start), ...strays];
}

/** One controller without a Node keeps a worker's trial cheap. */
export const workers = (pool: string, all: SharedInputs = {}): SceneStart => ({
    cp: "c1",
    role: "controller",
    pools: { pool },
    all,
});
export const TWO_WORKERS = workers("w1 w2");
export const CONTROLLERS: SceneStart = { cp: "c1 c2 c3", pools: { pool: "w1" } };

export const DROP_W1 = { pools: { pool: "w2" } };
export const REPLACE_W1 = { pools: { pool: "w1=w3 w2" } };
export const DROP_C1 = { cp: "c2 c3" };
export const DROP_C3 = { cp: "c1 c2" };

export const MOVE: SharedInputs = { drain: { rules: [{ volumes: "move" }] } };
export const PERMITTED: SharedInputs = { onUnreachable: "remove-from-cluster" };

export const web = (...on: string[]): AppOptions => ({
    name: "web",
    on,
    readiness: "probe",
    budget: { minAvailable: 1 },
});
export const database = (...on: string[]): AppOptions => ({
    name: "db",
    kind: "StatefulSet",
    on,
    volume: "local",
    readiness: "probe",
});
export const running =
    (...apps: AppOptions[]) =>
    (scene: Scene): void => {
        for (const app of apps) scene.apps.add(app);
    };

/** The application's pods cannot start on this host. */
export const failingOn =
    (name: string, app: AppOptions) =>
    (scene: Scene): void => {
        scene.apps.add(app);
        scene.sim.getHost(name).missingImages.add(app.name);
    };

export const ONLY_COPY = /exists only on Node/;
