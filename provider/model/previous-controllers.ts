import { omitUndefined } from "../basics/omit-undefined";
import { findKeyInComponent, parseLifecycle } from "./intent";
import { type RawObject, stringify, asNonEmptyString } from "./raw-object";

/** What the stack's state records about a control plane. */
export interface PreviousControllers {
    readonly clusterId: string;
    readonly hosts: readonly { readonly host: string; readonly hostKey?: string }[];
}

/**
 * Selects the controllers of a control plane from the outputs of a stack's resources, in which a secret is not a string.
 * Undefined unless they identify exactly one cluster. An unfinished join identifies none, because it may be a bootstrap.
 */
export function selectPreviousControllers(
    component: string,
    storedOutputs: readonly RawObject[],
): PreviousControllers | undefined {
    const controllers = storedOutputs.filter(
        (outputs) => isControllerOf(component, outputs) && outputs["status"] !== "joining",
    );
    const [clusterId, ...otherIds] = new Set(
        controllers.flatMap((outputs) => asNonEmptyString(outputs["clusterId"]) ?? []),
    );
    if (clusterId === undefined || otherIds.length > 0) return undefined;
    const hosts = controllers.flatMap(({ host, hostKey }) =>
        typeof host === "string" ? { host, ...omitUndefined({ hostKey: asNonEmptyString(hostKey) }) } : [],
    );
    return { clusterId, hosts };
}

function isControllerOf(component: string, { role, owner, host, nodeName, lifecycle, token }: RawObject): boolean {
    // The Bootstrap resource has the first controller's `owner` and `host`, but no token.
    if (role === "worker" || token === undefined) return false;
    const node = { owner: stringify(owner), host: stringify(host), nodeName: stringify(nodeName) };
    return findKeyInComponent(component, { ...node, lifecycle: parseLifecycle(lifecycle) }) !== undefined;
}
