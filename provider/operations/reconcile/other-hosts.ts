/** Opens the hosts of nodes other than the operation's own. */
import type { HostView } from "../../adapters/host";
import { reasonOf, recover, RefusedError } from "../../basics/errors";
import { omitUndefined } from "../../basics/omit-undefined";
import { OWNER_ANNOTATION, TOKEN_ANNOTATION } from "../../decide/host/names";
import { risksLeakingCredentials, type SkippedPreparation } from "../../decide/join/early-copy";
import { type ExpectedNode, isExpectedNode } from "../../decide/identity/identity";
import type { NodeObject } from "../../model/cluster";
import { type NodeInputs, nodeKindOf } from "../../model/inputs";
import { areInSameStack } from "../../model/program/owner";
import type { Run } from "../../run/run";
import type { HostContext } from "../../stages/operation";
import { pinnedKeyAt } from "./host-keys";
import type { NodeToProbe } from "./layout";
import { hostContextOf, openTarget, PROBE_STAGE, probeTarget, shortTimeoutSeconds } from "./target";

/** Connects to the host and probes it, with a short timeout. Throws unless the host proves to be the expected node. */
export async function openOtherHost(
    node: NodeToProbe,
    expected: ExpectedNode,
    seconds = shortTimeoutSeconds(node.inputs),
): Promise<HostContext> {
    const { inputs, state } = node;
    const target = openTarget(node);
    const hostFacts = await probeTarget(target, node, seconds);
    if (isExpectedNode(hostFacts, { machineId: state.machineId, ...expected }))
        return hostContextOf(target, inputs, hostFacts);
    const what = `the host is no longer ${nodeKindOf(inputs.role)} ${state.nodeName ?? inputs.host} of this stack`;
    throw new RefusedError({
        stage: PROBE_STAGE,
        source: "probe",
        host: inputs.host,
        what,
        advice: "Run `pulumi up --refresh`.",
    });
}

/**
 * `openOtherHost` for a node whose state the caller lacks. Returns the reason instead of throwing. `run` supplies the
 * pinned host key, which the hosts of a new cluster do not have.
 */
export async function tryConnectAndProbe(
    run: Run | undefined,
    inputs: NodeInputs,
    seconds?: number,
    expected: ExpectedNode = {},
): Promise<HostContext | SkippedPreparation> {
    if (risksLeakingCredentials(inputs))
        return { skipped: "sending it a password or a secret URL requires `connection.hostKey`" };
    const node = { inputs, state: { hostKey: run && pinnedKeyAt(run, inputs.host) } };
    return recover(openOtherHost(node, expected, seconds), "any", (error) => ({ skipped: reasonOf(error) }));
}

/**
 * In a targeted run, Pulumi does not show the state of the nodes that could take a volume, nor their credentials.
 * Tries this node's credentials on another Node of its stack. That host's key may be unknown, so no password is sent, and the
 * host must present the ownership token that its Node has. A program that pins host keys gets no such connection.
 */
export async function openUnseenNode(
    run: Run,
    own: NodeInputs,
    { addresses: [host], annotations }: NodeObject,
): Promise<HostView | undefined> {
    const { [OWNER_ANNOTATION]: owner = "", [TOKEN_ANNOTATION]: token } = annotations;
    if (host === undefined || token === undefined || own.connection.hostKey !== undefined) return undefined;
    if (!areInSameStack(owner, own.owner)) return undefined;
    const inputs = { ...own, host };
    const probed = await tryConnectAndProbe(run, inputs, undefined, { token });
    if ("skipped" in probed) return undefined;
    return openTarget({ inputs, state: omitUndefined({ hostKey: probed.hostFacts.hostKey }) });
}
