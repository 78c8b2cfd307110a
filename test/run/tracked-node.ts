import type { NodeInputs } from "../../provider/model/inputs";
import type { TrackedNode } from "../../provider/run/in-flight";

/** A node whose name is its host. It is a worker if the name starts with `w`. */
export function trackedNode(
    name: string,
    state: TrackedNode["state"] = {},
): TrackedNode & { readonly progress: { hasStartedChanges: boolean } } {
    const role = name.startsWith("w") ? "worker" : "controller";
    const inputs = { role, host: name, owner: `organization/project/stack/${name}` } as NodeInputs;
    return { inputs, state: { clusterId: "ours", nodeName: name, ...state }, progress: { hasStartedChanges: false } };
}
