import { formatMessage } from "../../basics/message";
import { bestEffort } from "../../basics/best-effort";
import { addressesOf, haveCommonAddress, peerAddressesOf } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import { pinnedOpenerOf } from "../reconcile/host-keys";
import type { Session } from "../reconcile/session";
import { probeBriefly } from "../reconcile/target";

/**
 * Warns before a controller joins if a later join in the same `pulumi up` would exceed `cluster.maxControllers`.
 *
 * For example, the limit is 5, and the program replaces c1 to c3 with c4 to c6. If the new controllers join before the
 * old controllers leave, c6 is refused. This function warns of that as early as c4's join. It does not fail, because
 * `--target` may exclude c6, and the CLI's arguments are not always readable.
 *
 * `memberToRollBack` is an etcd member left by an interrupted join. That member is removed first, so it is not counted.
 */
export async function warnIfOverMaxControllers(
    session: Session,
    cluster: ClusterFacts,
    memberToRollBack: Member | undefined,
): Promise<void> {
    const { inputs } = session;
    if (inputs.role === "worker") return;
    const { maxControllers } = inputs.cluster;
    const members = cluster.members.filter(({ id }) => id !== memberToRollBack?.id);
    const peerAddresses = peerAddressesOf(members);
    const otherNewHosts = hostsJoiningBeforeRemovals(session).filter(
        (host) => !haveCommonAddress([host], [inputs.host, ...peerAddresses]),
    );
    // The 1 is the controller that is joining now.
    if (members.length + 1 + otherNewHosts.length <= maxControllers) return;
    const willJoin = await Promise.all(otherNewHosts.map((host) => hasYetToJoin(session, host, peerAddresses)));
    const peakControllerCount = members.length + 1 + willJoin.filter(Boolean).length;
    if (peakControllerCount <= maxControllers) return;
    session.log.warn(
        formatMessage({
            what: `if all new hosts join in this run, there would be ${peakControllerCount} controllers`,
            evidence: `The join that exceeds cluster.maxControllers (${maxControllers}) is refused.`,
            advice: [
                `New controllers join before old ones leave, so set \`cluster.maxControllers\` to ${peakControllerCount}.`,
                "Or replace fewer hosts per run, for example with `--target`.",
            ],
        }),
    );
}

/** The hosts that may join in this run before any old controller leaves. May include hosts that have already joined. */
function hostsJoiningBeforeRemovals({ run: { program }, inputs, cluster }: Session): string[] {
    const component = program.componentOf(inputs);
    // A control plane component lists its hosts. `joinsFirst` means that all its joins precede its first removal.
    if (component !== undefined) return component.joinsFirst ? program.components.hostsInRun(component) : [];
    // This controller is a standalone resource, so use the controller replacements that Pulumi has planned in this run.
    const replacements = program.replacements.listConcurrent(inputs, cluster.helperControllerFacts.clusterId);
    return replacements.filter(({ deletesFirst }) => !deletesFirst).map(({ host }) => host);
}

/**
 * True if the host is not an etcd member yet. Probes the host for its addresses, because the program may list a member
 * by a DNS name or public address that etcd does not know. False if the probe fails.
 */
async function hasYetToJoin(
    { inputs, run }: Session,
    host: string,
    peerAddresses: readonly string[],
): Promise<boolean> {
    // Fall back to the joining node's SSH settings, except for its host key, which would not match another host.
    const { hostKey: _, ...nodeConnection } = inputs.connection;
    const connection =
        inputs.cluster.controllers.find((controller) => controller.host === host)?.connection ?? nodeConnection;
    const facts = await bestEffort(probeBriefly(pinnedOpenerOf(run)(host, connection), inputs));
    return facts !== undefined && !haveCommonAddress(addressesOf(facts), peerAddresses);
}
