import type { Deadline, Look } from "../../basics/deadline";
import { NODE_LEASES } from "../../cluster/cluster-view";
import { countRenewals } from "../../decide/state/renewals";
import { type HostOperation, runsWorkloads } from "../operation";
import { explainedWait } from "../service/explained-wait";
import { requireServiceStays } from "../service/service-stays";
import { nothingToDo, stage } from "../stage";

const STAGE = "waiting for kubelet";
const KUBELET_PORT = 10250;
const RESTARTS_TO_GIVE_UP = 3;

/**
 * Waits until the kubelet that was just started renews its Lease, which it does whether or not its Node is Ready. Ready alone proves
 * nothing: the condition outlives the old kubelet by 40 s (observed.md 5). Must run after k0s responds, when the old kubelet is gone.
 * Do not accept an earlier renewal: until the next one, the statuses of the node's pods may be the old kubelet's too.
 */
export const waitForKubelet = stage(
    STAGE,
    ({ timeouts }) => timeouts.ready,
    async (operation: HostOperation, deadline: Deadline) => {
        if (!runsWorkloads(operation)) return nothingToDo("a plain controller has no kubelet");
        await explainedWait<true>(operation, {
            stage: STAGE,
            deadline,
            look: watchLease(operation, deadline),
            advice: () => `Check the journal of k0s${operation.kind}, fix the cause, then run \`pulumi up\` again.`,
        });
        return "its Lease was renewed";
    },
);

function watchLease(operation: HostOperation, deadline: Deadline): () => Promise<Look<true>> {
    const { cluster, nodeName } = operation;
    const renewTimes: (string | undefined)[] = [];
    let needed: number | undefined;
    return async () => {
        const node = await cluster.kube.node(nodeName);
        const port = node?.kubeletPort ?? KUBELET_PORT;
        const listens = await isListening(operation, port, deadline);
        // A kubelet that is still starting may renew its Lease before it posts its status, so its first renewal is not enough.
        needed ??= listens ? 1 : 2;
        renewTimes.push((await cluster.kube.lease(NODE_LEASES, nodeName))?.renewTime);
        if (countRenewals(renewTimes) >= needed) return { done: true };
        if (!listens || node === undefined)
            await requireServiceStays(operation, { stage: STAGE, restarts: RESTARTS_TO_GIVE_UP }, deadline);
        if (!listens) return { seen: `nothing listens on port ${port}` };
        if (node === undefined) return { seen: `Node ${nodeName} is not registered` };
        return { seen: `the kubelet is running, but is not renewing the Lease of Node ${nodeName}` };
    };
}

/** The kubelet's `--address` may bind a single address. */
async function isListening({ target, peerAddress }: HostOperation, port: number, deadline: Deadline): Promise<boolean> {
    const results = ["127.0.0.1", peerAddress].map((address) => target.reach(address, port, deadline));
    return (await Promise.all(results)).includes("open");
}
