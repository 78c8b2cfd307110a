/** Translates a host's `labels` and `taints`, which k0sctl edits on the Node after the flags have registered it. */
import { KUBELET_LABELS } from "../../inputs/kubernetes-validators";
import type { Field } from "./field";
import { type InstallFlags, splitOnce } from "./flags";

interface NodeMetadata {
    readonly labels: Record<string, string>;
    readonly taints: readonly string[];
    /** The field that deletes the taint which k0s gives a controller's Node. */
    readonly controlPlaneTaintDeletion: Field | undefined;
}

export const CONTROL_PLANE_TAINT_TEXT = "node-role.kubernetes.io/control-plane:NoSchedule";

export function readNodeMetadata(entry: Field, flags: InstallFlags): NodeMetadata {
    const labels = applyEdits(
        entry.child("labels"),
        [...flags.labels].map((label) => label.join("=")),
    );
    const taints = applyEdits(entry.child("taints"), flags.taints);
    return {
        labels: Object.fromEntries(labels.items.map((label) => splitOnce(label, /=/))),
        taints: taints.items,
        controlPlaneTaintDeletion: taints.findDeletion(CONTROL_PLANE_TAINT_TEXT),
    };
}

/** Overlays the labels or taints of the flags with the lists `apply` and `delete`. */
function applyEdits(
    edits: Field,
    fromFlags: readonly string[],
): { readonly items: string[]; readonly findDeletion: (id: string) => Field | undefined } {
    const [additions, deleteList] = [edits.child("apply").items(), edits.child("delete")];
    edits.rejectUnreadChildren();
    const deletions = new Map(deleteList.items().map((field) => [field.resolveNow(), field]));
    // A taint's key without an effect selects every effect.
    const findDeletion = (id: string): Field | undefined => deletions.get(id) ?? deletions.get(splitOnce(id, /:/)[0]);
    for (const [id, field] of deletions)
        if (id.includes("=")) field.error(`each entry of ${edits.name}.delete must be a key without a value`);
    if (deletions.size > 0)
        deleteList.warn(`${edits.name}.delete is not enforced on a running Node; run k0sctl apply before adopting it`);

    const applied = new Map<string, string>();
    for (const field of additions) {
        const text = field.text() ?? "";
        // Only a variable in the value can wait until the generated program runs.
        const item = field.hasVariables(idOf(text)) ? field.resolveNow(text) : text;
        const id = idOf(item);
        if (edits.name === "labels" && !item.includes("=")) field.error("each entry of labels.apply must be key=value");
        else if (applied.has(id) || findDeletion(id)) field.error(`${edits.name} lists ${id} more than once`);
        else if (KUBELET_LABELS.has(id)) field.warn(`label ${id} is ignored: the kubelet sets it`);
        else applied.set(id, item);
    }
    const kept = fromFlags.filter((item) => {
        const id = idOf(edits.expandVariables(item));
        return !applied.has(id) && findDeletion(id) === undefined;
    });
    return { items: [...kept, ...applied.values()], findDeletion };
}

/** A label's key, or a taint's `key:Effect`. */
function idOf(item: string): string {
    return item.replace(/=[^:]*/, "");
}
