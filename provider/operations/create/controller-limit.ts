import { openHost } from "../../adapters/ssh/pool";
import { bestEffort } from "../../basics/best-effort";
import { addressesOf, haveCommonAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import type { Session } from "../reconcile/session";
import { probeBriefly } from "../reconcile/target";

/**
 * Warns before a join if a later join of this run would exceed `cluster.maxControllers`. It only warns, because
 * `--target` may exclude the later joins and a provider cannot see that flag. `memberToRollBack` is the etcd member of
 * an interrupted join; it is not counted, because it is removed first.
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
    const peerAddresses = members.flatMap(({ peerHosts }) => peerHosts);
    const otherNewHosts = hostsJoiningBeforeRemovals(session).filter(
        (host) => !haveCommonAddress([host], [inputs.host, ...peerAddresses]),
    );
    if (members.length + 1 + otherNewHosts.length <= maxControllers) return;
    const willJoin = await Promise.all(otherNewHosts.map((host) => hasYetToJoin(session, host, peerAddresses)));
    const peakControllerCount = members.length + 1 + willJoin.filter(Boolean).length;
    if (peakControllerCount <= maxControllers) return;
    session.log.warn(
        `if all new hosts join in this run, there would be ${peakControllerCount} controllers, and the join that exceeds ` +
            `cluster.maxControllers (${maxControllers}) is refused. New controllers join before old ones leave: ` +
            `set \`cluster.maxControllers\` to ${peakControllerCount}, or replace fewer hosts per run, for example with --target`,
    );
}

function hostsJoiningBeforeRemovals({ run: { program }, inputs, cluster }: Session): string[] {
    const component = program.componentOf(inputs);
    if (component !== undefined) return component.joinsFirst ? program.hostsInRun(component) : [];
    const replacements = program.replacements.listConcurrent(inputs, cluster.helperControllerFacts.clusterId);
    return replacements.filter(({ deletesFirst }) => !deletesFirst).map(({ host }) => host);
}

/**
 * True if the host is not an etcd member yet. Probes the host for its addresses, because the program may list a member
 * by a DNS name or public address that etcd does not know. False if the probe fails.
 */
async function hasYetToJoin({ inputs }: Session, host: string, peerAddresses: readonly string[]): Promise<boolean> {
    const { hostKey: _, ...nodeConnection } = inputs.connection;
    const connection =
        inputs.cluster.controllers.find((controller) => controller.host === host)?.connection ?? nodeConnection;
    const facts = await bestEffort(probeBriefly(openHost(host, connection), inputs));
    return facts !== undefined && !haveCommonAddress(addressesOf(facts), peerAddresses);
}
