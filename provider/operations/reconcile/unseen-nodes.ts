/** In a targeted run, Pulumi does not show the state of the nodes that could take a volume, nor their credentials. */
import type { HostView } from "../../adapters/host";
import { omitUndefined } from "../../basics/omit-undefined";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../decide/host/names";
import { ownershipMarkerOf } from "../../decide/state/identity";
import type { NodeObject } from "../../model/cluster";
import type { NodeInputs } from "../../model/inputs";
import { stackOfOwner } from "../../model/owner";
import { tryConnectAndProbe } from "./dependents";
import { openTarget } from "./target";

/**
 * Tries this node's credentials on another Node of its stack. That host's key is unknown, so no password is sent, and the
 * host must present the ownership token that its Node has. A program that pins host keys gets no such connection.
 */
export async function openUnseenNode(
    own: NodeInputs,
    { addresses: [host], annotations }: NodeObject,
): Promise<HostView | undefined> {
    const { [OWNER_ANNOTATION]: owner = "", [TOKEN_ANNOTATION]: token } = annotations;
    if (host === undefined || token === undefined || own.connection.hostKey !== undefined) return undefined;
    if (stackOfOwner(owner) !== stackOfOwner(own.owner)) return undefined;
    const inputs = { ...own, host };
    const probed = await tryConnectAndProbe(inputs);
    if ("skipped" in probed || ownershipMarkerOf(probed.hostFacts)?.token !== token) return undefined;
    return openTarget({ inputs, state: omitUndefined({ hostKey: probed.hostFacts.hostKey }) });
}
