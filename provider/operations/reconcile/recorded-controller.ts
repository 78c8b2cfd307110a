/** Reaches a controller that the cluster has on record, even if Pulumi has not shown its state to this run. */
import { isDeepStrictEqual } from "node:util";
import { RefusedError } from "../../basics/errors";
import { risksLeakingCredentials } from "../../decide/join/early-copy";
import type { RecordedNode } from "../../decide/identity/recorded-nodes";
import { completeInputs } from "../../inputs/check";
import { type NodeInputs, nodeKindOf } from "../../model/inputs";
import type { RawObject } from "../../model/raw-object";
import { sharedHooks } from "../../run/current-settings";
import type { Run } from "../../run/run";
import { hasHook } from "../../stages/hooks";
import type { HostContext } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { pinnedKeyAt } from "./host-keys";
import { openOtherHost } from "./other-hosts";
import type { Session } from "./session";
import { PROBE_STAGE } from "./target";

/** Connects to a controller of this stack. Throws unless its marker proves that the host is that controller. */
export async function openController(session: Session, controller: RecordedNode): Promise<HostContext> {
    const { run, cluster } = session;
    const { clusterId } = cluster.helperControllerFacts;
    const stored = run.outputs.findMember(clusterId, controller.memberId);
    const inputs = stored === undefined ? inferInputs(session, controller) : run.removalInputs(stored);
    const { peerAddress = controller.host } = controller;
    const expected = { clusterId, peerAddress, owner: inputs.owner, token: stored?.token };
    const state = stored ?? { ...controller, hostKey: pinnedKeyAt(run, controller.host) };
    const context = await openOtherHost({ inputs, state }, expected);
    return stored === undefined ? context : withCurrentHooks(session, context, stored);
}

/** Lets an edit of the program correct a stored hook that fails. */
function withCurrentHooks({ run, inputs }: Session, context: HostContext, stored: NodeOutputs): HostContext {
    const componentHooks = sharedHooks(run.program, stored);
    if (stored.host !== inputs.host) return { ...context, currentHooks: componentHooks };
    // A delete's own inputs are the stored ones.
    const currentHooks = isDeepStrictEqual(inputs.hooks, context.inputs.hooks) ? componentHooks : inputs.hooks;
    return { ...context, inputs: { ...context.inputs, timeouts: inputs.timeouts }, currentHooks };
}

/**
 * Pulumi shows the state of a dropped host, or of one that an earlier run has replaced, only to its own delete. Until
 * then, it gets the current hooks of its control plane.
 */
function inferInputs({ run, inputs, cluster }: Session, controller: RecordedNode): NodeInputs {
    const { host, owner, lifecycle } = controller;
    const isOwnHost = host === inputs.host;
    const hooks = isOwnHost ? inputs.hooks : run.program.components.find(lifecycle?.component)?.settings["hooks"];
    const inferred = siblingInputs(run, inputs, cluster.helperControllerFacts.clusterId, { host, owner, hooks });
    if (!hasHook({ inputs: inferred }, "afterStart") && !isOwnHost)
        throw refusal(controller, "its hooks are not known");
    if (!isOwnHost && needsHostKey(run, inferred))
        throw refusal(controller, "a password or a secret hook requires its host key, which is not known yet");
    return inferred;
}

/** Applies this node's inputs to another host of its component. That host has another key, and may have other files. */
export function siblingInputs(run: Run, own: NodeInputs, clusterId: string | undefined, other: RawObject): NodeInputs {
    const { hostKey: _, ...sharedConnection } = own.connection;
    const listed = [own, ...run.controllers.findLinked(clusterId, [])];
    const { connection = sharedConnection } = listed.find(({ host }) => host === other["host"]) ?? {};
    return completeInputs(nodeKindOf(own.role), { ...own, ...other, connection, files: {} });
}

/** Whether a password or a secret hook would go to a host whose key cannot be verified (safety.md 28). */
export function needsHostKey({ program }: Run, inputs: NodeInputs): boolean {
    const mayHaveSecretHook = hasHook({ inputs }, "afterStart") && program.mayHaveSecretRules();
    return (mayHaveSecretHook && inputs.connection.hostKey === undefined) || risksLeakingCredentials(inputs);
}

function refusal({ host }: RecordedNode, what: string): RefusedError {
    return new RefusedError({ stage: PROBE_STAGE, source: "probe", host, what });
}
