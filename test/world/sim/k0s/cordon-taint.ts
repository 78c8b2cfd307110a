/** The node lifecycle controller mirrors `spec.unschedulable` in a taint, and records when it added that taint. */
import { type KubeObject, type ObjectStore, RESOURCES } from "../model/store";

const KEY = "node.kubernetes.io/unschedulable";

export function syncCordonTaint(store: ObjectStore, { metadata, spec }: KubeObject, now: string): void {
    const current = (spec?.["taints"] ?? []) as { readonly key: string }[];
    const isCordoned = spec?.["unschedulable"] === true;
    if (current.some(({ key }) => key === KEY) === isCordoned) return;
    const taints = isCordoned
        ? [...current, { key: KEY, effect: "NoSchedule", timeAdded: now }]
        : current.filter(({ key }) => key !== KEY);
    store.update(RESOURCES.nodes, metadata.name, (node) => {
        node.spec = { ...node.spec, taints };
        if (taints.length === 0) delete node.spec["taints"];
    });
}
