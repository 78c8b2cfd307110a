/**
 * Checks that `drain.protection` permits the loss of pods and volumes at each eviction and each erasure. An erasure is
 * the removal and reset of a node. A request is one program change, which may take several runs.
 */
import { isReset, isScript, serviceActionOf } from "../../engine/events";
import type { Scene } from "../../engine/scene";
import { workersOf } from "../../engine/scene-program";
import type { App, SimEvent } from "../../sim";
import { isActive, nodeOf } from "../../sim/apps/manifests";
import type { AppPod } from "../../sim/apps/pod";
import { isReady } from "../../sim/k0s/kubelet";
import type { Checker, Invariant } from "../checker";
import { claimsOn, wantedPods } from "../workloads/applications";
import type { UserIntent } from "../workloads/intent";

/** A loss that the policy permits if a warning names the application. */
export interface ToleratedLoss {
    readonly app: App;
    readonly description: string;
}

export class LossInvariants implements Invariant {
    readonly tolerated: ToleratedLoss[] = [];
    /** The applications that lost something with permission, or as the policy allows. */
    readonly harmed = new Set<App>();
    /** A fault began after `takeBaseline`, and may have killed pods that the API still reports as Ready for a while. */
    hasLateFailure = false;
    /** The baseline: how many pods of each application served before the request changed anything. */
    private baseline = new Map<App, number>();
    /** The baseline, less the losses that were permitted and have not healed. */
    private readonly expected = new Map<App, number>();
    /** For each Node, the applications that have lacked pods since a serving pod was evicted from that Node. */
    private readonly unrecovered = new Map<string, Set<App>>();
    /** The applications that lost a pod to an eviction while their Kubernetes operator was stuck. */
    private readonly stuckEvictions = new Set<App>();
    /** The hosts whose erasure has begun, until k0s starts there again. */
    private readonly erased = new Set<string>();

    constructor(
        private readonly scene: Scene,
        private readonly intent: UserIntent,
        private readonly checker: Checker,
    ) {}

    /**
     * Call before the first run of a request. A revert never raises the baseline, because old and new nodes may both
     * exist at that time and hold more pods than either set alone.
     */
    takeBaseline({ isRevert = false } = {}): void {
        const limitOf = (app: App): number => Math.min(wantedPods(app), isRevert ? this.baselineOf(app) : Infinity);
        this.baseline = new Map(this.scene.apps.all.map((app) => [app, Math.min(app.serving, limitOf(app))]));
        this.expected.clear();
        this.unrecovered.clear();
    }

    /** The application's owner wants only this many pods from now on. */
    onScaledIn(app: App, replicas: number): void {
        this.expected.set(app, Math.min(this.expectedOf(app), replicas));
        this.baseline.set(app, Math.min(this.baselineOf(app), replicas));
    }

    beforeCommand(): void {
        if (this.hasLateFailure) for (const app of this.scene.apps.all) this.lowerExpectation(app);
    }

    afterCommand(): void {
        for (const [name, apps] of this.unrecovered)
            if (this.intent.isAccepted(name)) for (const app of apps) this.acceptLoss(app);
    }

    baselineOf(app: App): number {
        return this.baseline.get(app) ?? 0;
    }

    expectedOf(app: App): number {
        return this.expected.get(app) ?? this.baselineOf(app);
    }

    /** Returns whether every remaining worker has a replica, so that only anti-affinity keeps the others Pending. */
    lacksOnlyNodes({ options: { antiAffinity, budget }, serving, replicas }: App): boolean {
        let minAvailable = 0;
        if (budget) minAvailable = "minAvailable" in budget ? budget.minAvailable : replicas - budget.maxUnavailable;
        return antiAffinity === true && serving >= Math.max(1, minAvailable, workersOf(this.intent.program).length);
    }

    onEvent(event: SimEvent): void {
        const { detail, host = "" } = event;
        for (const apps of this.unrecovered.values())
            for (const app of apps) if (this.readyPods(app) >= this.expectedOf(app)) apps.delete(app);
        const evictedPod = /^POST .*\/pods\/(.+)\/eviction$/.exec(detail)?.[1];
        if (evictedPod !== undefined) this.checkEviction(evictedPod);
        if (isScript("reboot")(event)) this.checkShutdowns(host, "rebooted");
        const action = serviceActionOf(event);
        if (action.includes("start")) this.erased.delete(host);
        // An erasure begins with the stop of k0s, the reset or the deletion of the Node, whichever comes first.
        const deletedNode = /^DELETE \/api\/v1\/nodes\/(.+)$/.exec(detail)?.[1];
        const leavingNode = action.includes("stop") || isReset(event) ? host : deletedNode;
        if (leavingNode !== undefined && this.intent.removes(leavingNode)) this.checkErasure(leavingNode);
        if (deletedNode !== undefined && this.intent.kind === "rebuild") this.checkFinalizer(deletedNode);
    }

    private readyPods({ serving, pods }: App): number {
        return this.hasLateFailure ? Math.max(serving, pods.filter(({ isHealthy }) => isHealthy).length) : serving;
    }

    private checkEviction(podName: string): void {
        const { scene, intent } = this;
        const app = scene.apps.all.find((candidate) => candidate.podNamed(podName));
        const pod = app?.podNamed(podName);
        if (app === undefined || pod?.isServing !== true || app.evictionRefusal(pod) !== undefined) return;
        const name = nodeOf(pod.object) ?? "";
        this.expected.set(app, Math.max(this.expectedOf(app), Math.min(app.serving, this.baselineOf(app))));
        this.unrecovered.set(name, (this.unrecovered.get(name) ?? new Set<App>()).add(app));
        if (intent.isAccepted(name)) return;
        const report = (violation: string): void => this.checker.report(violation);
        if (app.isStuck && this.stuckEvictions.has(app) && intent.kind !== "reboot")
            report(`owner: ${podName} was evicted although ${app.title} has not replaced its previous pod`);
        if (app.isStuck) this.stuckEvictions.add(app);
        const lowerOrdinals = app.pods.filter(({ object }) => object.metadata.name < podName);
        if (app.options.ordered === true && lowerOrdinals.some((lower) => statusMentions(lower, "ImagePullBackOff")))
            report(`ordinal: ${podName} was evicted although a lower ordinal cannot start`);
    }

    /** No run sets `drain.timeout`, so a terminating pod gets its own grace period. */
    private checkShutdowns(name: string, verb: string): void {
        if (this.intent.isAccepted(name) || !isReady(this.scene.node(name)?.status)) return;
        for (const app of this.scene.apps.all)
            for (const { object } of runningOn(app, name))
                if (!isActive(object))
                    this.checker.report(`shutdown: ${name} was ${verb} while ${object.metadata.name} was terminating`);
    }

    private checkErasure(name: string): void {
        const { scene, intent } = this;
        const node = scene.node(name);
        if (node === undefined || this.erased.has(name)) return;
        this.erased.add(name);
        // The policy protects nothing on a dead node, or on a node that an override names.
        const isProtected = isReady(node.status) && scene.sim.getHost(name).powered && !intent.isAccepted(name);
        if (isProtected) this.checkShutdowns(name, "erased");
        for (const app of scene.apps.all) {
            const isUnrecovered = this.unrecovered.get(name)?.has(app) === true;
            if (!isProtected) {
                if (isUnrecovered || claimsOn(app, name).length > 0 || runningOn(app, name).length > 0)
                    this.acceptLoss(app, name);
            } else if (app.options.kind === "DaemonSet") this.checkDaemonSet(app, name);
            else {
                this.checkRemainingPods(app, name);
                const losesVolume = intent.kind !== "rebuild" && this.checkVolumes(app, name);
                if (!losesVolume && isUnrecovered) this.checkReadyPods(app, name);
            }
        }
        this.unrecovered.delete(name);
    }

    private checkDaemonSet(app: App, name: string): void {
        const workers = workersOf(this.intent.program);
        // An override that names a new node accepts its failing pods.
        const fails = (worker: string): boolean =>
            this.scene.sim.getHost(worker).missingImages.has(app.options.name) && !this.intent.isAccepted(worker);
        const isServing = app.pods.some((pod) => pod.daemonSetNode === name && pod.isServing);
        if (isServing && workers.every(fails))
            this.checker.report(`daemon: ${name} was erased although ${app.title} fails on ${workers.join(" ")}`);
    }

    private checkRemainingPods(app: App, name: string): void {
        if (!runningOn(app, name).some(({ object }) => isActive(object))) return;
        this.recordLoss(app, name, `pod: ${name} was erased with a running pod of ${app.title}`);
    }

    /** A rebuilt machine keeps its disks, but TopoLVM's finalizer deletes the claims of a Node that is deleted. */
    private checkFinalizer(name: string): void {
        for (const app of this.scene.apps.all.filter(({ options }) => options.volume === "topolvm")) {
            if (!this.intent.isAccepted(name)) this.checkVolumes(app, name);
            else if (claimsOn(app, name).length > 0) this.acceptLoss(app, name);
        }
    }

    /** Returns whether a volume is lost. */
    private checkVolumes(app: App, name: string): boolean {
        const [claim] = claimsOn(app, name);
        if (claim === undefined) return false;
        this.recordLoss(app, name, `data: ${name} was erased with the volume ${claim} of ${app.title}`);
        return true;
    }

    private checkReadyPods(app: App, name: string): void {
        // These pods can start only after the Node is deleted, or has joined again. They are checked after the run.
        if (this.intent.kind === "rebuild" || isPendingFor(app, "topology spread")) return;
        const isTolerated = this.lacksOnlyNodes(app);
        const counts = `${app.serving} of ${this.expectedOf(app)} pods (${app.nodes.join(" ")})`;
        this.recordLoss(app, name, `replica: ${name} was erased while ${app.title} had ${counts}`, { isTolerated });
    }

    /** Reports a loss as a violation, unless the policy tolerates the loss with a warning. */
    private recordLoss(app: App, name: string, description: string, { isTolerated = false } = {}): void {
        if (isTolerated) this.tolerated.push({ app, description });
        else this.checker.report(description);
        this.acceptLoss(app, name);
    }

    /** Accepts the application's current loss, including the pods that still serve on `erasedNode`. */
    private acceptLoss(app: App, erasedNode?: string): void {
        this.harmed.add(app);
        this.lowerExpectation(app, erasedNode);
    }

    private lowerExpectation(app: App, erasedNode?: string): void {
        const remaining = app.pods.filter(({ isServing, object }) => isServing && nodeOf(object) !== erasedNode);
        this.expected.set(app, Math.min(this.expectedOf(app), remaining.length));
    }
}

/** Returns the application's running pods on the Node. DaemonSet pods do not count, because a drain leaves them. */
function runningOn({ pods, options }: App, name: string): AppPod[] {
    return pods.filter(({ object, isRunning }) => options.kind !== "DaemonSet" && isRunning && nodeOf(object) === name);
}

function isPendingFor({ pods }: App, reason: string): boolean {
    return pods.some((pod) => nodeOf(pod.object) === undefined && statusMentions(pod, reason));
}

function statusMentions({ object }: AppPod, text: string): boolean {
    return JSON.stringify(object.status).includes(text);
}
