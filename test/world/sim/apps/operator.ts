/**
 * The controller of a StatefulSet, or of a custom resource that owns pods. `AppOptions.owner` in manifests.ts describes
 * each mode.
 */
import type { SimCluster } from "../k0s/cluster";
import type { KubeObject } from "../model/store";
import { TIMING } from "../timing";
import type { App } from "./app";

export class Operator {
    /** For `newNames`: the simulated time from which each instance may have a pod. */
    private readonly instances = new Map<string, number>();
    private lastInstanceNumber = 0;
    /** For `newOwner`: the UID of the owner whose pod has already been created. */
    private usedOwnerUid: string | undefined;

    constructor(
        private readonly cluster: SimCluster,
        private readonly app: App,
    ) {}

    /** `isInitial` is true for the first call, which creates all pods at once. */
    sync(owner: KubeObject, isInitial: boolean): void {
        const { app } = this;
        const mode = app.options.kind === "Custom" ? app.options.owner?.operator : undefined;
        switch (mode ?? "stableNames") {
            case "stableNames":
                return this.syncStatefulSet(owner, isInitial);
            case "newNames":
                return this.syncInstances(owner, isInitial);
            case "newOwner":
                return this.syncSingleUseOwner(owner);
            case "runOnce":
                while (isInitial && app.pods.length < app.replicas) app.createPod(owner);
        }
    }

    /** A replica is recreated only after its pod is gone, and not while its claim is terminating. */
    private syncStatefulSet(owner: KubeObject, isInitial: boolean): void {
        const { app } = this;
        const names = Array.from({ length: app.replicas }, (_, index) => `${owner.metadata.name}-${index}`);
        for (const pod of app.pods) if (!names.includes(pod.object.metadata.name)) pod.terminate();
        for (const name of names) {
            const pod = app.podNamed(name);
            if (pod === undefined && !app.claims.isTerminating(app.claimNameOf(name))) app.createPod(owner, name);
            if (pod?.object.status?.["phase"] === "Pending") app.claims.ensure(pod.claimName);
            if (app.options.ordered === true && !isInitial && pod?.isHealthy !== true) return;
        }
    }

    private syncInstances(owner: KubeObject, isInitial: boolean): void {
        const { app, instances } = this;
        const { now } = this.cluster.world.clock;
        for (const name of instances.keys())
            if (app.podNamed(name) === undefined && app.claims.isMissing(name)) instances.delete(name);
        for (const name of [...instances.keys()].slice(app.replicas)) {
            app.podNamed(name)?.terminate();
            app.claims.requestDeletion(name);
            instances.delete(name);
        }
        // A new instance is cloned from the existing instances, so all of them must be Ready.
        const canClone = (): boolean =>
            instances.size > 0 && [...instances.keys()].every((name) => app.podNamed(name)?.isHealthy === true);
        while (instances.size < app.replicas && (isInitial || canClone())) {
            const name = `${owner.metadata.name}-${++this.lastInstanceNumber}`;
            app.claims.ensure(name, owner);
            instances.set(name, isInitial ? now : now + TIMING.instanceClone);
        }
        for (const [name, clonedAt] of instances)
            if (app.podNamed(name) === undefined && now >= clonedAt && !app.claims.isTerminating(name))
                app.createPod(owner, name);
    }

    private syncSingleUseOwner(owner: KubeObject): void {
        if (this.app.pods.length > 0) return;
        if (owner.metadata.uid === this.usedOwnerUid) return this.app.recreateOwner(TIMING.ownerRecreated);
        this.usedOwnerUid = owner.metadata.uid;
        this.app.createPod(owner);
    }
}
