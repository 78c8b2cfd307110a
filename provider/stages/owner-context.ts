import { ownershipMarkerOf } from "../decide/identity/identity";
import { MARKER_ONLY_LOCK } from "../lock/no-lock";
import { type HostContext, type InstallContext, newProgress } from "./operation";

/**
 * The context for changing a host without the cluster lock, as the resource that its marker names. Each write checks that
 * the marker still has that resource's token (safety.md 28). Undefined if there is no marker.
 */
export function ownerContextOf(machine: HostContext): InstallContext | undefined {
    const marker = ownershipMarkerOf(machine.hostFacts);
    if (marker === undefined) return undefined;
    const { owner, token, nodeName, clusterId } = marker;
    return {
        ...machine,
        token,
        nodeName,
        peerAddress: machine.inputs.host,
        wasAlreadyChanged: true,
        progress: newProgress(),
        inputs: { ...machine.inputs, owner },
        heldLock: MARKER_ONLY_LOCK,
        cluster: { config: undefined, helperControllerFacts: { clusterId } },
    };
}
