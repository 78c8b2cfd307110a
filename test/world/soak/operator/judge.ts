/** The operator soak's invariants. Of the provider it reads only the warnings; everything else comes from the simulated world. */
import type { App } from "../../sim";
import { brokenInvariants } from "../../sim/invariants";
import { isReset, type Scene } from "../../engine/scene";
import { hostsOf, namesIn, workersOf } from "../../engine/scene-program";
import { wantedPods } from "./applications";
import type { Intent } from "./intent";
import { LossChecker } from "./losses";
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
    readonly losses: LossChecker;
    /** The nodes that still ran when the strike became noticeable. The removal of any other may be completed. */
    private running: readonly string[];
    private warnings = "";

    constructor(
        private readonly scene: Scene,
        private readonly intent: Intent,
        readonly violations: string[],
    ) {
        this.running = hostsOf(intent.program);
        this.losses = new LossChecker(scene, intent, (violation) => violations.push(violation));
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
        this.losses.afterRun();
        // The warning of a lost volume must precede the erasure, so even a killed run has printed it.
        this.requireWarnings(/^data:/);
    }

    /** After exit code 0, once pods and health checks have settled. */
    afterSuccess(): void {
        const { scene, strike } = this;
        const { program } = this.intent;
        this.requireWarnings(/^/);
        // A node that fails late takes its pods with it. They are checked after its repair.
        for (const app of strike?.at === undefined ? scene.apps.all : []) this.checkWorkload(app);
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
        for (const app of this.scene.apps.all) {
            const { antiAffinity, budget } = app.options;
            const isSpared = budget !== undefined || (antiAffinity === true && this.intent.concurrency === 1);
            // Without a budget, the permission to lose one volume extends to the next.
            if (isSpared && (budget !== undefined || app.volumes.size === 0 || !this.losses.harmed.has(app)))
                this.require(app.fewest > 0, `outage: all pods of ${app.title} were down at once`);
        }
    }

    /** `managed`: every host that was ever in the stack's state. A killed create can leave a node that Pulumi does not know. */
    atEnd(managed: ReadonlySet<string>): void {
        for (const name of managed)
            this.require(
                hostsOf(this.intent.program).includes(name) || !this.scene.node(name),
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

    private isWarnedOf({ namespace, options: { name } }: App): boolean {
        return new RegExp(`${namespace}/(data-)?${name}\\b`).test(this.warnings);
    }

    private requireWarnings(kind: RegExp): void {
        for (const { app, what } of this.losses.tolerated)
            if (kind.test(what)) this.require(this.isWarnedOf(app), `${what}, and no warning named it`);
    }

    private checkWorkload(app: App): void {
        const { losses, strike, intent } = this;
        const { title, serving, nodes, options } = app;
        if (options.kind === "DaemonSet" && strike !== undefined) return;
        const expected = options.kind === "DaemonSet" ? 0 : losses.expectedOf(app);
        const counts = (wanted: number): string => `${title} has ${serving} of ${wanted} pods (${nodes.join(" ")})`;
        const neverFitted = options.antiAffinity === true && serving >= workersOf(intent.program).length;
        // A loss lowers the expectation, but still needs a warning unless it has healed.
        const before = losses.harmed.has(app) ? losses.baselineOf(app) : expected;
        const wasShort = (strike !== undefined || neverFitted) && serving >= before;
        this.require(
            serving >= wantedPods(app) || wasShort || this.isWarnedOf(app),
            `workload: ${counts(wantedPods(app))}, and no warning named it`,
        );
        if (intent.protection === "strict")
            this.require(
                serving >= expected || losses.lacksOnlyNodes(app),
                `strict: ${counts(expected)} after a successful run`,
            );
    }

    private checkReset(name: string): void {
        const { strike, intent } = this;
        const { program } = intent;
        const isAccepted = (one: string): boolean => intent.isAccepted(one);
        // In a shrink, no node is a successor. `LossChecker` covers it.
        if (isAccepted(name) || intent.kind === "shrink") return;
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
