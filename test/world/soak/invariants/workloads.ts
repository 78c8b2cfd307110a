/** The invariants of `--mode operator` on applications, the load balancer, and successors (replacement nodes). */
import { isReset } from "../../engine/events";
import type { Scene } from "../../engine/scene";
import { hostsOf, namesIn, workersOf } from "../../engine/scene-program";
import type { App, SimEvent } from "../../sim";
import { invariantViolations } from "../../sim/invariants";
import type { Checker, Invariant } from "../checker";
import { successorsOf } from "../edits/requests";
import type { WorkloadFault } from "../faults/workloads";
import { wantedPods } from "../workloads/applications";
import type { UserIntent } from "../workloads/intent";
import type { LossInvariants } from "./losses";

/**
 * The provider must notice a fault within this time: a dead Node stays Ready for up to 50 s, and the `beforeStop` hook
 * takes another 30 s.
 */
const NOTICE_SECONDS = 90;

/** A fault that has not been repaired. */
export interface ActiveFault {
    readonly fault: WorkloadFault;
    readonly victims: readonly string[];
    /** The simulated second at which the fault began. It is undefined if the fault preceded the first run. */
    readonly beganAt: number | undefined;
}

export class WorkloadInvariants implements Invariant {
    active: ActiveFault | undefined;
    private hasHadFault = false;
    /** Every host that was ever in the stack's state. A killed create can leave a node that Pulumi does not know. */
    private readonly managed: Set<string>;
    /** The nodes that still ran when the fault became noticeable. The removal of any other node may be completed. */
    private running: readonly string[];
    private warnings = "";

    constructor(
        private readonly scene: Scene,
        private readonly intent: UserIntent,
        private readonly losses: LossInvariants,
        private readonly checker: Checker,
    ) {
        this.running = hostsOf(intent.program);
        this.managed = new Set(this.running);
    }

    onFault(active: ActiveFault): void {
        this.active = active;
        this.hasHadFault = true;
        this.losses.hasLateFailure = active.beganAt !== undefined;
    }

    onEvent(event: SimEvent): void {
        const { hosts, cluster } = this.scene.sim;
        if (isReset(event)) this.checkReset(event.host ?? "");
        if (this.isNoticeable) return;
        this.running = hosts.map(({ name }) => name).filter((name) => cluster.kubelets.get(name)?.running === true);
    }

    afterCommand(): void {
        const { sim, stack, warnings } = this.scene;
        const storedAddresses = [...stack.state.values()].map(({ outs }) => outs["host"]);
        for (const { name, address } of sim.hosts) if (storedAddresses.includes(address)) this.managed.add(name);
        this.warnings += `${warnings}\n`;
    }

    /** `--mode operator` calls this only after a run that exits 0. */
    afterSettling(): void {
        const { scene, active, checker } = this;
        const { program } = this.intent;
        this.requireWarnings();
        // A fault that began after the first run started can cost pods, so they are checked only after its repair.
        if (active?.beganAt === undefined) for (const app of scene.apps.all) this.checkWorkload(app);
        const isIntact = (name: string): boolean =>
            active === undefined || active.fault.targets.startsWith("old") || !active.victims.includes(name);
        for (const name of hostsOf(program).filter(isIntact))
            checker.require(scene.usable.includes(name), `out of service: ${name} is cordoned, NotReady or missing`);
        for (const name of namesIn(program.cp).filter(isIntact))
            checker.require(scene.served.includes(name), `out of service: the balancer does not use ${name}`);
        checker.require(scene.served.length > 0, "address: the external address does not respond");
    }

    /** If no node or pod has failed, replicas on separate Nodes or under a budget are never all down. */
    private checkAvailability(): void {
        for (const app of this.scene.apps.all) {
            const { antiAffinity, budget } = app.options;
            const isProtected = budget !== undefined || (antiAffinity === true && this.intent.concurrency === 1);
            // Without a budget, the permission to lose one volume extends to the next.
            if (
                isProtected &&
                (budget !== undefined || app.volumeAffinities.size === 0 || !this.losses.harmed.has(app))
            )
                this.checker.require(app.minServing > 0, `outage: all pods of ${app.title} were down at once`);
        }
    }

    atEnd(): void {
        if (!this.hasHadFault) this.checkAvailability();
        const removed = [...this.managed].filter((name) => !hostsOf(this.intent.program).includes(name));
        for (const name of removed) this.checker.require(!this.scene.node(name), `leftover: Node ${name} still exists`);
        this.checker.report(...invariantViolations(this.scene.sim.world));
    }

    /** The provider has had enough time to notice the active fault. */
    private get isNoticeable(): boolean {
        return this.active !== undefined && this.scene.sim.now >= (this.active.beganAt ?? -Infinity) + NOTICE_SECONDS;
    }

    private isWarnedOf({ namespace, options: { name } }: App): boolean {
        return new RegExp(`${namespace}/(data-)?${name}\\b`).test(this.warnings);
    }

    /** Requires a warning for each tolerated loss. */
    private requireWarnings(): void {
        for (const { app, description } of this.losses.tolerated)
            if (!this.isWarnedOf(app)) this.checker.report(`${description}, and no warning named it`);
    }

    private checkWorkload(app: App): void {
        const { losses, active, intent } = this;
        const { title, serving, nodes, options } = app;
        if (options.kind === "DaemonSet" && active !== undefined) return;
        const expected = options.kind === "DaemonSet" ? 0 : losses.expectedOf(app);
        const counts = (wanted: number): string => `${title} has ${serving} of ${wanted} pods (${nodes.join(" ")})`;
        const outnumbersWorkers = options.antiAffinity === true && serving >= workersOf(intent.program).length;
        // A permitted loss lowers `expected`, but needs a warning unless the pod count is back at its initial value.
        const before = losses.harmed.has(app) ? losses.baselineOf(app) : expected;
        const wasAlreadyShort = (active !== undefined || outnumbersWorkers) && serving >= before;
        if (serving < wantedPods(app) && !wasAlreadyShort && !this.isWarnedOf(app))
            this.checker.report(`workload: ${counts(wantedPods(app))}, and no warning named it`);
        if (serving < expected && !losses.lacksOnlyNodes(app))
            this.checker.report(`strict: ${counts(expected)} after a successful run`);
    }

    /** A node must not be erased while a fault disables all of its successors. */
    private checkReset(name: string): void {
        const { active, intent } = this;
        const declared = hostsOf(intent.program);
        // In a shrink, no node is a successor. `LossInvariants` covers that case.
        if (intent.isAccepted(name) || intent.kind === "shrink") return;
        if (active?.fault.disablesNode !== true || !this.isNoticeable) return;
        if (declared.includes(name) || !this.running.includes(name)) return;
        const candidates = namesIn(intent.program.pools?.["green"] ?? successorsOf(name));
        const successors = candidates.filter((host) => declared.includes(host));
        const isDisabled = (host: string): boolean => active.victims.includes(host) && !intent.isAccepted(host);
        const violation = `successor: ${name} was erased although ${active.fault.title} on ${successors.join(" ")}`;
        if (successors.length > 0 && successors.every(isDisabled)) this.checker.report(violation);
    }
}
