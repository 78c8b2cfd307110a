/**
 * Finds out, through the helper controller, whose API server stays down. A failed SSH connection is no evidence of that,
 * and neither is an error or a single probe (safety.md, the three principles).
 */
import { bestEffort } from "../basics/best-effort";
import type { Deadline } from "../basics/deadline";
import { reasonOf } from "../basics/errors";
import { readCluster } from "../cluster/cluster-view";
import type { ClusterConnection } from "../cluster/helper";
import { GLITCH_MS } from "../decide/health/glitches";
import { recordedControllers } from "../decide/identity/recorded-nodes";
import { controllerAddresses, haveCommonAddress } from "../model/addresses";
import { type ClusterFacts, type Member, memberIdToHex } from "../model/cluster";
import { DEAD_AFTER_MS, lastHeartbeatOf } from "../model/membership/heartbeats";
import { findNodeByName } from "../model/membership/node-lookup";
import { PROBE_TIMEOUT } from "../stages/checks/check-reachability";
import { sampleUntilLasting } from "../stages/lasting";

/** A listed controller. `name` is the address at which a kubeconfig reaches its API server. */
export interface ListedServer {
    readonly host: string;
    readonly name: string;
}

/** `doubt` is the reason, as one clause, why the API server does not count as down. */
export type OutageVerdict = { readonly isDown: true } | { readonly isDown: false; readonly doubt: string };

/** Takes 30 s if the API server is down, and otherwise returns after the first sample that does not show that. */
export async function confirmOutage(
    cluster: ClusterConnection,
    server: ListedServer,
    deadline: Deadline,
): Promise<OutageVerdict> {
    const startedAt = performance.now();
    const heartbeats = new Set<number>();
    let failure = "";
    const sample = await bestEffort(
        sampleUntilLasting(
            { stage: "checking an API server", deadline },
            async () => ({ doubt: await findDoubt(cluster, server, heartbeats, deadline) }),
            ({ doubt }) => (doubt === undefined ? `the API server of ${server.host} is down` : undefined),
        ),
        (error) => (failure = reasonOf(error)),
    );
    if (sample === undefined) return { isDown: false, doubt: `its API server could not be checked: ${failure}` };
    if (sample.doubt !== undefined) return { isDown: false, doubt: sample.doubt };
    if (performance.now() - startedAt >= GLITCH_MS) return { isDown: true };
    return { isDown: false, doubt: `\`timeout\` expired before its API server had failed for ${GLITCH_MS / 1000} s` };
}

/** Takes one sample, and adds the time of the controller's last heartbeat to `heartbeats`. */
async function findDoubt(
    cluster: ClusterConnection,
    server: ListedServer,
    heartbeats: Set<number>,
    deadline: Deadline,
): Promise<string | undefined> {
    const { helperController, apiPort } = cluster;
    const facts = await readCluster(cluster, {}, deadline);
    const member = await findMember(cluster, facts, server, deadline);
    if (member === undefined) {
        // The address may be a member's public one, which other controllers often cannot reach. So a timeout proves nothing.
        const portState = await helperController.probePort(server.name, apiPort, deadline.within(PROBE_TIMEOUT));
        if (portState === "refused") return undefined;
        return `no etcd member is known by that address, and its API port is ${portState} from ${helperController.address}`;
    }
    if (member.health === "healthy") return `its API server responds to ${helperController.address}`;
    // k0s renews its Lease through its own API server, so a renewal shows that only the helper cannot reach that server.
    // The Lease is dated by the controller's clock, which may be behind. So any change also counts as a recent renewal.
    const heartbeat = lastK0sHeartbeatOf(member, facts);
    const isRecent = heartbeats.add(heartbeat).size > 1 || facts.now - heartbeat < DEAD_AFTER_MS;
    return isRecent ? "its API server worked within the last minute, and may be restarting" : undefined;
}

/** Matches the `host` that the controller's resource has recorded, or else the member's addresses. */
async function findMember(
    { helperController }: ClusterConnection,
    facts: ClusterFacts,
    { host, name }: ListedServer,
    deadline: Deadline,
): Promise<Member | undefined> {
    const recorded = recordedControllers(facts, []).filter((controller) => controller.host === host);
    const memberAt = (addresses: readonly string[]): Member | undefined =>
        facts.members.find((member) => haveCommonAddress(controllerAddresses(facts, [member]), addresses));
    return (
        facts.members.find(({ id }) => recorded.some(({ memberId }) => memberId === memberIdToHex(id))) ??
        memberAt([name]) ??
        memberAt((await helperController.resolve([name], deadline)).get(name) ?? [])
    );
}

/** Ignores the kubelet's Lease, which node-local load balancing renews through another controller. */
function lastK0sHeartbeatOf(member: Member, facts: ClusterFacts): number {
    const leases = Object.entries(facts.heartbeats).filter(([name]) => findNodeByName(facts.nodes, name) === undefined);
    return lastHeartbeatOf(member, { ...facts, heartbeats: Object.fromEntries(leases) });
}
