/** The operator soak's invariants. Of the provider it reads only the warnings; everything else comes from the simulated world. */
import { type App, HOSTNAME } from "../../sim";
import { nodeOf } from "../../sim/apps/manifests";
import { brokenInvariants } from "../../sim/invariants";
import { isReset, type Scene } from "../scene";
import { hostsOf, namesIn, type SceneProgram } from "../scene-program";
import { successorsOf } from "./requests";
import type { Setback } from "./setbacks";

/** Kubernetes needs up to 50 s to notice a dead node, and `beforeStop` takes another 30. */
const NOTICE_SECONDS = 90;

/** A setback that has not been repaired. */
export interface Strike {
    readonly setback: Setback;
    readonly victims: readonly string[];
    /** The simulated second; undefined if it preceded the first run. */
    readonly at: number | undefined;
}

export class OperatorJudge {
    strike: Strike | undefined;
    /** The names in the current run's overrides. */
    accepted: readonly string[] = [];
    /** The nodes that still ran when the strike became noticeable. The removal of any other may be completed. */
    private running: readonly string[];
    private warnings = "";
    /** Applications whose volume the current run erased without permission. */
    private readonly lostVolumes = new Set<App>();

    /** `program`: that of the current run. */
    constructor(
        private readonly scene: Scene,
        public program: SceneProgram,
        readonly violations: string[],
    ) {
        this.running = hostsOf(program);
        scene.on((event) => {
            if (isReset(event)) this.checkReset(event.host ?? "");
            if (this.isNoticeable) return;
            this.running = scene.sim.hosts
                .filter(({ name }) => scene.sim.cluster.kubelets.get(name)?.running === true)
                .map(({ name }) => name);
        });
    }

    afterRun(): void {
        this.warnings += `${this.scene.warnings}\n`;
        for (const app of this.lostVolumes)
            this.require(
                this.warnings.includes(app.title),
                `data: the only volume of ${app.title} was erased without permission or a warning`,
            );
        this.lostVolumes.clear();
    }

    /** After exit code 0, once pods and health checks have settled. */
    afterSuccess(): void {
        const { scene, program, strike } = this;
        // A node that fails late takes its pods with it. They are checked after its repair.
        for (const { title, serving, replicas, nodes, options } of strike?.at === undefined ? scene.apps.all : []) {
            const isExcused = this.warnings.includes(title) || (options.kind === "DaemonSet" && strike !== undefined);
            this.require(
                serving >= replicas || isExcused,
                `workload: ${title} has ${serving} of ${replicas} pods (${nodes.join(" ")}), and no warning named it`,
            );
        }
        const isSound = (name: string): boolean =>
            strike === undefined || strike.setback.strikes.startsWith("old") || !strike.victims.includes(name);
        for (const name of hostsOf(program).filter(isSound))
            this.require(scene.usable.includes(name), `out of service: ${name} is cordoned, NotReady or missing`);
        for (const name of namesIn(program.cp).filter(isSound))
            this.require(scene.served.includes(name), `out of service: the balancer does not use ${name}`);
        this.require(scene.served.length > 0, "address: the external address does not respond");
    }

    /** If no node or pod has failed, replicas on separate Nodes or under a budget are never all down. */
    checkAvailability(): void {
        for (const { title, fewest, options } of this.scene.apps.all)
            if (options.antiAffinity === true || options.budget)
                this.require(fewest > 0, `outage: all pods of ${title} were down at once`);
    }

    /** `managed`: every host that was ever in the stack's state. A killed create can leave a node that Pulumi does not know. */
    atEnd(managed: ReadonlySet<string>): void {
        for (const name of managed)
            this.require(
                hostsOf(this.program).includes(name) || !this.scene.node(name),
                `leftover: Node ${name} still exists`,
            );
        this.violations.push(...brokenInvariants(this.scene.sim.world));
    }

    require(holds: boolean, violation: string): void {
        if (!holds) this.violations.push(violation);
    }

    private get isNoticeable(): boolean {
        return this.strike !== undefined && this.scene.sim.now >= (this.strike.at ?? -Infinity) + NOTICE_SECONDS;
    }

    private checkReset(name: string): void {
        const { scene, program, strike, accepted } = this;
        const isAccepted = (one: string): boolean =>
            accepted.includes(one) || accepted.includes(scene.sim.find(one).address);
        if (isAccepted(name)) return;
        for (const app of scene.apps.all) {
            const isHeld = app.pods.some(
                (pod) => nodeOf(pod.object) === name && pod.serves && app.evictionRefusal(pod) !== undefined,
            );
            this.require(
                !isHeld || app.options.volume !== "hostPath",
                `data: ${name} was erased against the budget of ${app.title}`,
            );
            if (claimsOn(app, name).length > 0 && program.all?.drain === undefined) this.lostVolumes.add(app);
        }
        if (strike?.setback.disables !== true || !this.isNoticeable) return;
        const successors = namesIn(program.pools?.["green"] ?? successorsOf(name)).filter((one) =>
            hostsOf(program).includes(one),
        );
        const needsNone = successors.length === 0 || hostsOf(program).includes(name) || !this.running.includes(name);
        this.require(
            needsNone || successors.some((one) => !strike.victims.includes(one) || isAccepted(one)),
            `successor: ${name} was erased although ${strike.setback.title} on ${successors.join(" ")}`,
        );
    }
}

/** The claims whose local volumes are on that host. */
export function claimsOn({ volumes }: App, name: string): string[] {
    return [...volumes].filter(([, labels]) => labels[HOSTNAME] === name).map(([claim]) => claim);
}
