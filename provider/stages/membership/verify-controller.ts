import { connectEtcd } from "../../adapters/etcd/client";
import { connectKube } from "../../adapters/kube/client";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { describeUnreadyApi } from "../../decide/health/api-server";
import { memberIdToHex } from "../../model/cluster";
import { requireJoinerWrites } from "../health/joiner-writes";
import type { HostOperation } from "../operation";
import { stage } from "../stage";

/**
 * Verifies that the new controller's etcd joined the existing cluster. Without data or a join token, k0s bootstraps a
 * separate cluster instead.
 */
export const verifyEtcdCluster = stage(
    "verifying the etcd cluster",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, memberId: bigint, deadline: Deadline) => {
        const { target, cluster, inputs } = operation;
        using etcd = await connectEtcd(target, inputs.dataDir, deadline);
        const etcdStatus = await waitFor({
            stage: "verifying the etcd cluster",
            host: target.address,
            deadline,
            poll: async () => ({ done: await etcd.status() }),
        });
        if (etcdStatus.clusterId !== cluster.helperControllerFacts.etcdClusterId || etcdStatus.memberId !== memberId) {
            throw new RefusedError({
                stage: "verifying the etcd cluster",
                host: target.address,
                what: "its etcd is not the member that the cluster lists at its address",
                evidence: [
                    `its etcd is member ${memberIdToHex(etcdStatus.memberId)} of cluster ${memberIdToHex(etcdStatus.clusterId)}`,
                    `${cluster.helperController.address} has member ${memberIdToHex(memberId)} of ` +
                        `${memberIdToHex(cluster.helperControllerFacts.etcdClusterId)} there`,
                ].join("\n"),
                concern: "unfit-host",
                topic: "second-cluster",
            });
        }
        return `member ${memberIdToHex(memberId)}`;
    },
);

/** Waits until the EtcdMember reports this member ID as joined. Until then it may still show a previous member's ID. */
export const waitForEtcdMemberObject = stage(
    "waiting for the EtcdMember",
    ({ timeouts }) => timeouts.etcdJoin,
    async (operation: HostOperation, memberId: bigint, deadline: Deadline) => {
        return waitFor<string>({
            stage: "waiting for the EtcdMember",
            host: operation.target.address,
            deadline,
            poll: async () => {
                const etcdMembers = await operation.cluster.kube.etcdMembers();
                const etcdMember = etcdMembers.find((candidate) => candidate.memberId === memberId);
                if (etcdMember === undefined)
                    return { pendingReason: `no EtcdMember with member ID ${memberIdToHex(memberId)}` };
                return etcdMember.joined === "True"
                    ? { done: etcdMember.name }
                    : { pendingReason: `EtcdMember ${etcdMember.name} reports Joined=${etcdMember.joined ?? "unset"}` };
            },
        });
    },
);

/** Waits until the new controller's API server is ready and accepts writes, and verifies its cluster ID (the UID of `kube-system`). */
export const waitForApi = stage(
    "waiting for the API server",
    ({ timeouts }) => timeouts.api,
    async (operation: HostOperation, deadline: Deadline) => {
        const { target, cluster } = operation;
        const actualClusterId = await waitFor<string>({
            stage: "waiting for the API server",
            host: target.address,
            deadline,
            poll: () => readClusterId(operation, deadline),
        });
        if (actualClusterId !== cluster.helperControllerFacts.clusterId) {
            throw new RefusedError({
                stage: "waiting for the API server",
                host: target.address,
                what: `its API server belongs to cluster ${actualClusterId}, not ${cluster.helperControllerFacts.clusterId}`,
                concern: "unfit-host",
                topic: "second-cluster",
            });
        }
        await requireJoinerWrites(operation);
    },
);

/**
 * Reads the API server's address on every attempt, because k0s may have just started with a different configuration.
 */
async function readClusterId({ target, inputs }: HostOperation, deadline: Deadline): Promise<PollResult<string>> {
    const kube = await connectKube(target, inputs.dataDir, deadline);
    try {
        return (await kube.isReady("/readyz"))
            ? { done: await kube.clusterId() }
            : { pendingReason: describeUnreadyApi(await kube.failingReadyChecks()) };
    } finally {
        kube.close();
    }
}
