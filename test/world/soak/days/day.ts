/** The cluster of `--mode days`: three controllers with kubelets, three workers, and default timeouts. */
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { isCordon, isScript, type Matcher } from "../../engine/events";
import { Scene, type SceneStart } from "../../engine/scene";
import type { SceneProgram } from "../../engine/scene-program";
import { type App, type Simulation, ZONE } from "../../sim";
import type { Applications } from "../../sim/apps/applications";
import { Manifests } from "../../sim/k0s/manifests";
import type { ObjectStore } from "../../sim/model/store";
import { numbered } from "../cluster";
import type { Trial } from "../driver";
import { LossInvariants } from "../invariants/losses";
import { PreviewAgreement } from "../invariants/preview";
import type { Reaction } from "../invariants/recovery";
import { type Setup, withSetup } from "../setup";
import { type ChangeKind, UserIntent } from "../workloads/intent";
import type { ManualChange } from "./drift";

export const WORKERS = numbered("w", 3);

/** What may differ between two trials of one cell, without changing its expected outcome. */
export interface Variation extends Setup {
    /** The order of the hosts in the program, which decides when a rollout reaches the affected node. */
    readonly controllers: string;
    readonly workers: string;
    /** How long the condition has lasted when the run starts. */
    readonly ageSeconds: number;
    /** Delays the events that occur during the run. */
    readonly delaySeconds: number;
    /** Kills the first run, if the change must pass, and selects the program of the second. */
    readonly afterKill?: Reaction;
    readonly killWithinSteps: number;
}

const isFirstDisruption: Matcher = (event) => isCordon(event) || isScript("service", "reboot")(event);

export class Day {
    readonly start: SceneStart;
    readonly scene: Scene;
    readonly sim: Simulation;
    readonly apps: Applications;
    readonly store: ObjectStore;
    readonly manifests: Manifests;
    readonly web: App;
    readonly logAgent: App;
    readonly intent: UserIntent;
    readonly losses: LossInvariants;
    readonly agreement: PreviewAgreement;

    constructor(
        trial: Trial,
        readonly variation: Variation,
        kind: ChangeKind,
        readonly manualChange?: ManualChange,
    ) {
        const { controllers, workers } = variation;
        this.start = withSetup({ cp: controllers, pools: { pool: workers }, all: { timeouts: {} } }, variation);
        if (variation.order !== undefined) trial.stack.shuffleCalls(variation.order);
        this.sim = trial.sim;
        // c1 creates the cluster and leads it, whatever its position in the program.
        this.scene = Scene.build(trial.sim, trial.stack, { ...this.start, cp: "c1 c2 c3" });
        this.apps = this.scene.apps;
        this.store = this.sim.cluster.store;
        this.manifests = new Manifests(this.sim.cluster);
        // w1 and w4 are in zone a, w2 and w5 in b, w3 and w6 in c.
        numbered("w", 6).forEach((name, index) => this.apps.label(name, { [ZONE]: "abc".charAt(index % 3) }));
        this.apps.add({
            name: "coredns",
            namespace: "kube-system",
            on: ["c1", "w1"],
            tolerates: ["node-role.kubernetes.io/control-plane"],
            antiAffinity: true,
            readiness: "probe",
            budget: { minAvailable: 1 },
        });
        this.web = this.apps.add({
            name: "web",
            on: WORKERS,
            startSeconds: 15,
            readiness: "probe",
            budget: { maxUnavailable: 1 },
        });
        this.logAgent = this.apps.add({ name: "log-agent", kind: "DaemonSet" });
        this.intent = new UserIntent(this.scene, kind, this.start);
        this.losses = new LossInvariants(this.scene, this.intent, trial.checker);
        this.agreement = new PreviewAgreement(this.scene, trial);
    }

    after(seconds: number, action: () => void): void {
        this.sim.world.clock.after(seconds, action);
    }

    /** Acts once, this long after the trigger. Default: the run's first cordon, reboot, or start or restart of k0s. */
    midRun(seconds: number, action: () => void, trigger = isFirstDisruption): void {
        this.scene.once(trigger, () =>
            this.after(seconds + this.variation.delaySeconds, () => {
                this.agreement.invalidate();
                action();
            }),
        );
    }
}

/** Declares each node as a resource of its own. Unlike with `plain`, the workers depend on the controllers. */
export function withoutComponents(program: SceneProgram): SceneProgram {
    const declare: SceneProgram["declare"] = (shared, hosts) => {
        const inputsOf = (entry: string | { host: string }) => (typeof entry === "string" ? { host: entry } : entry);
        const addresses = Object.values(hosts("cp")).map((entry) => inputsOf(entry).host);
        const cluster = { controllers: addresses, connection: shared.connection ?? {} };
        const args = { ...shared, cluster };
        const controllers = Object.entries(hosts("cp")).map(
            ([key, host]) =>
                new MkeControllerNode(`cp-${key}`, { ...args, ...program.plane, cluster, ...inputsOf(host) }),
        );
        const workers = Object.entries(hosts("pool")).map(
            ([key, host]) =>
                new MkeWorkerNode(
                    `pool-${key}`,
                    { ...args, ...program.args?.["pool"], cluster, ...inputsOf(host) },
                    { dependsOn: controllers },
                ),
        );
        return [...controllers, ...workers];
    };
    return { ...program, declare };
}
