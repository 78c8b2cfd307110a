import { directoriesToStore } from "../decide/host/layout";
import { abandonedUpgrade } from "../decide/state/abandoned-upgrade";
import { isGone } from "../decide/state/gone";
import { isOtherMachine } from "../decide/state/identity";
import { memberOn } from "../decide/state/member-on";
import { refuseRenamingRestart } from "../decide/state/renamed";
import { defined } from "../basics/defined";
import { removeHost } from "../decide/mke/mke-hosts";
import { LOOK_AGAIN_FOR_LIFE } from "../decide/state/alive";
import type { Repair } from "../decide/plans/repair";
import { serverInUse } from "../decide/plans/stranded";
import type { RepairAction } from "../decide/tables/mending";
import { differingFlags } from "../decide/host/shared-flags";
import { warningsFor } from "../decide/state/warnings";
import { messageOf } from "../basics/errors";
import { printable } from "../basics/text";
import { type ClusterFacts, type Member, memberIdToHex } from "../model/cluster";
import type { HostFacts } from "../model/host";
import { LoneControllerError, OtherClusterError } from "../cluster/no-helper";
import type { NodeInputs } from "../model/inputs";
import type { Run } from "../run/run";
import { newProgress } from "../stages/operation";
import { observe } from "./reconcile/loop";
import { decideRepair, knowledgeOf } from "./decide";
import { glance, type Situation } from "./look";
import type { End } from "./retry-policy";
import { logOf, type Node, type Session } from "./session";
import { settled } from "./settled";
import { inputsOf, type NodeOutputs, type NodeStatus } from "../state/outputs";
import { warnOfMissingDefaults } from "../stages/mke/node-defaults";

/** Fixed words, without times or reasons that vary: a second refresh must find nothing new (architecture.md, "drift"). */
export const UNREACHABLE = "the host does not answer by SSH";
const NOBODY = "the host or its cluster could not be checked";
const ALONE = "k0s is not responding on the cluster's only controller";
const FOREIGN = "the host belongs to another cluster";
const OTHER_KEY = "the host shows a different SSH host key than expected: it may be another machine";

type ReadResult = { readonly id?: string; readonly props?: NodeOutputs };

/**
 * Looks at host and cluster and writes what it found into `status`, `state` and `drift`. It changes nothing anywhere, and it
 * does not throw for what it finds: a `read` that throws aborts the refresh of the whole stack. `{}`: gone from host and
 * cluster.
 */
export async function read(run: Run, id: string, outs: NodeOutputs): Promise<ReadResult> {
    const inputs = inputsOf(outs);
    const node: Node = { inputs, run, state: outs, progress: newProgress(outs.installedBinary) };
    try {
        return await observe(node, (session) => readThrough(session, id, outs));
    } catch (error) {
        logOf(inputs).line(messageOf(error));
        if (error instanceof LoneControllerError) return { id, props: withDrift(outs, "degraded", [ALONE]) };
        if (error instanceof OtherClusterError) return { id, props: withDrift(outs, "degraded", [FOREIGN]) };
        return { id, props: withDrift(outs, "unreachable", [NOBODY]) };
    }
}

async function readThrough(session: Session, id: string, outs: NodeOutputs): Promise<End<ReadResult>> {
    const { inputs } = session;
    const knowledge = knowledgeOf(outs);
    const decided = await settled(
        session,
        () => glance(session, outs),
        (seen) => decideRepair(session, seen, knowledge) ?? unseen(seen, inputs),
    );
    if ("again" in decided) return decided;
    const { situation, plan } = decided;
    const { host } = situation;
    // What an add that did not end left on its host goes with the resource, so the resource stays as long as that is there.
    const isHalfMade = outs.status === "joining" && host?.marker?.token === outs.token;
    const isAway = !isHalfMade && isGone({ ...situation, state: knowledge.state });
    if (isAway && !(await isListed(session, situation))) return { done: {} };
    for (const warning of warningsFor(host, situation.cluster)) session.log.line(`warning: ${warning}`, "quiet");
    if (host === undefined) return { done: { id, props: withDrift(outs, "unreachable", plan.drift) } };
    if (plan.action !== "fail" && !isOtherMachine(host, knowledge.state)) warnOfRename(session, host, outs.nodeName);
    tellDifferingFlags(session, host);
    await warnOfMissingDefaults({
        ...session,
        hostFacts: host,
        clusterFacts: situation.cluster,
        nodeName: outs.nodeName,
    });
    const k0sVersion = host.status.state === "answers" ? host.status.version : outs.k0sVersion;
    const abandoned = abandonedUpgrade(situation.cluster, inputsOf(outs), { ...situation, version: k0sVersion });
    const drift = abandoned === undefined ? plan.drift : [...plan.drift, abandoned];
    const props = {
        ...withDrift(outs, drift.length === 0 ? "ready" : "degraded", drift, plan.action),
        k0sVersion,
        ...defined({ apiServer: serverInUse(host) }),
        ...placeInEtcd(situation, outs),
        directories: isOtherMachine(host, knowledge.state) ? outs.directories : directoriesToStore(inputs, host),
    };
    return { done: { id, props } };
}

/** A key that state knows binds nobody once its node is dead, which may be soon. */
function unseen(
    { otherHostKey }: Situation,
    { connection }: NodeInputs,
): Pick<Repair, "drift" | "action" | "lookAgain"> {
    if (!otherHostKey) return { drift: [UNREACHABLE], action: "fail", lookAgain: false };
    const mayEnd = connection.hostKey === undefined;
    return {
        drift: [OTHER_KEY],
        action: "fail",
        lookAgain: mayEnd,
        ...(mayEnd && { lookAgainFor: LOOK_AGAIN_FOR_LIFE }),
    };
}

/** Not drift: no update can repair it, and a working node must not appear in the preview. */
function warnOfRename({ log }: Session, host: HostFacts, nodeName: string): void {
    const refusal = refuseRenamingRestart(host, nodeName);
    if (refusal !== undefined) log.line(`warning: ${refusal.what}. ${refusal.advice ?? ""}`, "quiet");
}

/** Reported only: which of the two is meant, nobody knows, and every controller would have to be restarted. */
function tellDifferingFlags({ cluster: { helper, helperFacts }, inputs, log }: Session, { units }: HostFacts): void {
    if (units.controller === undefined || helper.address === inputs.host) return;
    const facts = { helperArgs: helperFacts.args ?? [], installFlags: inputs.installFlags };
    const names = differingFlags(units.controller.args, facts);
    if (names.length === 0) return;
    log.line(
        `these flags must match on all controllers, but ${helper.address} has different values: ${names.join(", ")}`,
        "quiet",
    );
}

/**
 * A restore from a backup gives a member another ID, and state may not know the member yet. The one that the machine's database names is
 * its own, or else the one at its address that its own etcd serves; without that proof all stays what it was.
 */
function placeInEtcd(
    { host, targetEtcd, cluster, peerAddress: address }: Situation,
    { role, memberId, peerAddress, machineId }: NodeOutputs,
): Pick<NodeOutputs, "memberId" | "peerAddress"> {
    const known = { memberId, peerAddress };
    // Somebody else's controller may have the address by now: a removal would take its member out.
    if (role === "worker" || host === undefined || isOtherMachine(host, defined({ machineId }))) return known;
    const member = memberOn(host, cluster, address);
    const isProven = host.data.etcdIds !== undefined || isServed(member, targetEtcd, cluster);
    return member !== undefined && isProven ? { memberId: memberIdToHex(member.id), peerAddress: address } : known;
}

function isServed(
    member: Member | undefined,
    targetEtcd: Situation["targetEtcd"],
    { helper }: Pick<ClusterFacts, "helper">,
): boolean {
    if (member === undefined || targetEtcd === undefined || "hangs" in targetEtcd) return false;
    return targetEtcd.clusterId === helper.etcdClusterId && targetEtcd.memberIds?.includes(member.id) === true;
}

/** MKE would set a host up again that it still lists: a removal that ended before it was taken out has work to do. */
async function isListed({ cluster, inputs }: Session, { cluster: { mke } }: Situation): Promise<boolean> {
    if (!mke) return false;
    return removeHost((await cluster.kube.mke.config())?.hosts, inputs).kind === "patch";
}

/** A node whose add never ended stays one: the next `up` must go on with it, whatever a look says. */
function withDrift(
    outs: NodeOutputs,
    status: NodeStatus,
    drift: readonly string[],
    action?: RepairAction,
): NodeOutputs {
    if (outs.status === "joining") return outs;
    const sentences = drift.map(printable);
    const found = drift.length === 0 ? "ready" : sentences.join("; ");
    // It takes the node out of the cluster: whoever reads the preview should know.
    return { ...outs, status, state: action === "rebuild" ? `rebuild: ${found}` : found, drift: sentences };
}
