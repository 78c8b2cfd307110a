/** The labels and finalizers that cloud controllers and CSI drivers add to Nodes after their registration. */
import type { SimCluster } from "../k0s/cluster";
import { RESOURCES } from "../model/store";
import { type AppOptions, hasLabels, type Labels } from "./manifests";
import { TOPOLVM_FINALIZER, type VolumeKind, volumeKindOf } from "./volume-kinds";

interface DelayedLabel {
    readonly value: string;
    readonly afterSeconds: number;
}

export class NodeMetadata {
    /** The labels to add, by Node name and label key. */
    private readonly labels = new Map<string, Map<string, DelayedLabel>>();
    private readonly drivers = new Set<VolumeKind>();
    private hasTopolvm = false;

    constructor(private readonly cluster: SimCluster) {}

    label(nodeName: string, labels: Labels, afterSeconds: number): void {
        const nodeLabels = this.labels.get(nodeName) ?? new Map<string, DelayedLabel>();
        for (const [key, value] of Object.entries(labels)) nodeLabels.set(key, { value, afterSeconds });
        this.labels.set(nodeName, nodeLabels);
    }

    /** Installs the application's CSI driver if the driver labels Nodes. */
    installDriver(options: AppOptions): void {
        const kind = volumeKindOf(options);
        if (kind?.labelValueFor === undefined) return;
        this.drivers.add(kind);
        this.hasTopolvm ||= options.volume === "topolvm";
        this.sync({ driverSeconds: 0 });
    }

    /** Adds the labels and finalizers that are due. CSI drivers label a Node that is at least `driverSeconds` old. */
    sync({ driverSeconds }: { driverSeconds: number }): void {
        const { store } = this.cluster;
        if (this.labels.size + this.drivers.size === 0) return;
        const now = Date.parse(this.cluster.now());
        for (const node of store.list(RESOURCES.nodes)) {
            const { name, creationTimestamp = "", finalizers = [] } = node.metadata;
            const ageSeconds = (now - Date.parse(creationTimestamp)) / 1000;
            const labels: Record<string, string> = {};
            for (const { topologyKey, labelValueFor } of this.drivers)
                if (topologyKey && labelValueFor && ageSeconds >= driverSeconds)
                    labels[topologyKey] = labelValueFor(name);
            for (const [key, { value, afterSeconds }] of this.labels.get(name) ?? [])
                if (ageSeconds >= afterSeconds) labels[key] = value;
            const needsFinalizer = this.hasTopolvm && !finalizers.includes(TOPOLVM_FINALIZER);
            if (hasLabels(node, labels) && !needsFinalizer) continue;
            store.update(RESOURCES.nodes, name, ({ metadata }) => {
                metadata.labels = { ...metadata.labels, ...labels };
                if (needsFinalizer) metadata.finalizers = [...finalizers, TOPOLVM_FINALIZER];
            });
        }
    }
}
