import { openHost } from "../../adapters/ssh/pool";
import { optional } from "../../basics/optional";
import { addressesOf, shareAddress } from "../../model/addresses";
import type { ClusterFacts, Member } from "../../model/cluster";
import type { Session } from "../reconcile/session";
import { probeBriefly } from "../reconcile/target";

/**
 * Warns before a join if a later join of this run would exceed `cluster.maxControllers`. It only warns, because
 * `--target` may exclude the later joins and a provider cannot see that flag. `undone` is the etcd member of an
 * interrupted join; it is not counted, because it is removed first.
 */
export async function warnOfTightLimit(
    session: Session,
    cluster: ClusterFacts,
    undone: Member | undefined,
): Promise<void> {
    const { inputs } = session;
    if (inputs.role === "worker") return;
    const { maxControllers } = inputs.cluster;
    const members = cluster.members.filter(({ id }) => id !== undone?.id);
    const peers = members.flatMap(({ peerHosts }) => peerHosts);
    const others = plannedHosts(session).filter((host) => !shareAddress([host], [inputs.host, ...peers]));
    if (members.length + 1 + others.length <= maxControllers) return;
    const joining = await Promise.all(others.map((host) => hasYetToJoin(session, host, peers)));
    const peak = members.length + 1 + joining.filter(Boolean).length;
    if (peak <= maxControllers) return;
    session.log.warn(
        `if all new hosts join in this run, there would be ${peak} controllers, and the join that exceeds ` +
            `cluster.maxControllers (${maxControllers}) is refused. New controllers join before old ones leave: ` +
            `set \`cluster.maxControllers\` to ${peak}, or replace fewer hosts per run, for example with --target`,
    );
}

function plannedHosts({ run: { program }, inputs, cluster }: Session): string[] {
    const component = program.componentOf(inputs);
    if (component !== undefined) return component.joinsFirst ? program.hostsInRun(component) : [];
    const replacements = program.replacements.beside(inputs, cluster.helperFacts.clusterId);
    return replacements.filter(({ deletesFirst }) => !deletesFirst).map(({ host }) => host);
}

/**
 * Probes the host for its addresses, because the program may list an etcd member by a DNS name or public address. False
 * if the probe fails.
 */
async function hasYetToJoin({ inputs }: Session, host: string, peers: readonly string[]): Promise<boolean> {
    const { hostKey: _, ...own } = inputs.connection;
    const connection = inputs.cluster.controllers.find((one) => one.host === host)?.connection ?? own;
    const facts = await optional(probeBriefly(openHost(host, connection), inputs));
    return facts !== undefined && !shareAddress(addressesOf(facts), peers);
}
