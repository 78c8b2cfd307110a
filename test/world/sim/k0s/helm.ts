/**
 * k0s's Helm extension, as of 1.36.3: the applier that writes Chart objects (pkg/applier/stack.go), and the controller that
 * turns them into releases (extensions_controller.go). A chart cannot be found if its text contains "broken".
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { type KubeObject, type ObjectStore, type Resource, RESOURCES } from "../model/store";

const SYSTEM = "kube-system";
const FINALIZER = "helm.k0sproject.io/uninstall-helm-release";
const STACK = "k0s.k0sproject.io/stack";
const CHECKSUM = "k0s.k0sproject.io/stack-checksum";
const LAST_APPLIED = "k0s.k0sproject.io/last-applied-configuration";

export interface ChartEntry {
    readonly name: string;
    readonly chartname?: string;
    readonly namespace?: string;
    readonly version?: string;
    readonly timeout?: string;
}

type Fields = Partial<Record<string, string>>;

export class Helm {
    /** The names of the releases that k0s has uninstalled. */
    readonly uninstalled: string[] = [];
    /** Helm is waiting for pods, so k0s writes no status. */
    isWaiting = false;
    /** The checksum that the controller has finished with, by the Chart's UID. */
    private readonly reconciled = new Map<unknown, unknown>();

    constructor(
        private readonly store: ObjectStore,
        private readonly charts: Resource,
        private readonly takesOver: () => boolean,
    ) {}

    /** Adds a revision, as `helm install` and `helm upgrade` do. */
    install(name: string, { namespace = name, status = "deployed" } = {}): void {
        const version = String(this.history(name, namespace).length + 1);
        const labels = { owner: "helm", name, status, version };
        const metadata = { name: `sh.helm.release.v1.${name}.v${version}`, namespace, labels };
        this.store.create(RESOURCES.secrets, { metadata, type: "helm.sh/release.v1" });
    }

    history(name: string, namespace = name): KubeObject[] {
        return this.store.list(RESOURCES.secrets, namespace, ({ metadata }) => metadata.labels?.["name"] === name);
    }

    uninstall(name: string, namespace = name): void {
        const history = this.history(name, namespace);
        if (history.length > 0) this.uninstalled.push(name);
        for (const { metadata } of history) this.store.delete(RESOURCES.secrets, metadata.name, namespace);
    }

    applyStack(entries: readonly ChartEntry[]): void {
        const names = entries.map((entry) => this.applyEntry(entry));
        for (const chart of this.store.list(this.charts)) {
            const { name, labels, ownerReferences = [] } = chart.metadata;
            if (!names.includes(name) && labels?.[STACK] === "helm" && ownerReferences.length === 0) this.delete(chart);
        }
    }

    private applyEntry({ name: releaseName, chartname: chartName, ...fields }: ChartEntry): string {
        const name = `k0s-addon-chart-${releaseName}`;
        const metadata = { name, namespace: SYSTEM, finalizers: [FINALIZER] };
        const spec = { releaseName, chartName, ...fields };
        const text = JSON.stringify({ metadata, spec });
        const chart = this.store.get(this.charts, name, SYSTEM) ?? this.store.create(this.charts, { metadata });
        const { annotations = {} } = chart.metadata;
        if (annotations[CHECKSUM] === text) return name;
        const last = JSON.parse(annotations[LAST_APPLIED] || "null") as KubeObject | null;
        const patch = (object: KubeObject): void => {
            if (last === null) object.metadata = metadata;
            if (!isDeepStrictEqual(last?.metadata.finalizers, [FINALIZER])) object.metadata.finalizers = [FINALIZER];
            if (JSON.stringify(last?.spec) !== JSON.stringify(spec)) object.spec = spec;
            object.metadata.labels = { [STACK]: "helm" };
            object.metadata.annotations = { ...object.metadata.annotations, [CHECKSUM]: text, [LAST_APPLIED]: text };
        };
        this.store.update(this.charts, name, patch, SYSTEM);
        return name;
    }

    private delete({ metadata, status }: KubeObject): void {
        const { releaseName, namespace } = (status ?? {}) as Fields;
        if (releaseName !== undefined) this.uninstall(releaseName, namespace);
        this.store.delete(this.charts, metadata.name, SYSTEM);
    }

    reconcile(): void {
        for (const chart of this.store.list(this.charts)) {
            const { name, uid, annotations, deletionTimestamp } = chart.metadata;
            if (deletionTimestamp !== undefined) this.delete(chart);
            else if (
                !this.isWaiting &&
                (this.reconciled.get(uid) !== annotations?.[CHECKSUM] || chart.status?.["error"])
            )
                this.store.patchStatus(this.charts, name, this.installOrUpgrade(chart), SYSTEM);
            if (!this.isWaiting) this.reconciled.set(uid, annotations?.[CHECKSUM]);
        }
    }

    /** Returns the changes of the Chart's status. */
    private installOrUpgrade({ spec = {}, status = {} }: KubeObject): Fields {
        const { releaseName = "", chartName, version, values = "" } = spec as Fields;
        if (chartName === undefined) return { error: "invalid chart name" };
        const isBound = status["releaseName"] !== undefined;
        const { namespace = releaseName } = (isBound ? status : spec) as Fields;
        const state = this.history(releaseName, namespace).at(-1)?.metadata.labels?.["status"];
        if (isBound && state === undefined) return { error: "has no deployed releases" };
        if (!isBound && state !== undefined) {
            if (!this.takesOver()) return { error: "cannot re-use a name that is still in use" };
            if (!["failed", "pending-install", "uninstalling"].includes(state))
                return { releaseName, namespace, error: `unsupported status ${state}` };
            this.uninstall(releaseName, namespace);
        }
        const valuesHash = createHash("sha256")
            .update(releaseName + values)
            .digest("hex");
        if (JSON.stringify(spec).includes("broken")) return { valuesHash, error: "chart not found" };
        this.install(releaseName, { namespace });
        return { releaseName, namespace, version, valuesHash, error: "" };
    }
}
