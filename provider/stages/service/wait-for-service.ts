import { memberAt } from "../../model/addresses";
import { countVoters, describeHealth } from "../../decide/plans/plan-common";
import { majority } from "../../decide/plans/quorum";
import type { Deadline, WaitOptions } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import type { Member } from "../../model/cluster";
import { readCluster } from "../../cluster/cluster-view";
import { beginKubeletStart } from "../node/wait-for-kubelet";
import type { HostOperation } from "../operation";
import { explainedWait } from "./explained-wait";
import { restart } from "./install-service";
import { failIfCrashLooping } from "./service-stays";
import { milestone, stage } from "../stage";

const STAGE = "waiting for k0s";
/** k0s counts as crash looping after this many automatic restarts. An explicit start resets systemd's counter. */
const RESTARTS_TO_GIVE_UP = 3;

/**
 * Waits until k0s responds and, on a controller, its etcd member is healthy. The Node's Ready condition cannot confirm
 * a start, because a Node stays Ready for 40 s after its kubelet has stopped (observed.md 5).
 */
export const waitForService = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    (operation: HostOperation, deadline: Deadline) => untilResponding(operation, {}, deadline),
);

/**
 * Like `waitForService`, but continues even if the Pulumi engine has exited, for a restart whose outcome must be
 * observed.
 */
export const waitForRestartedService = stage(
    STAGE,
    ({ timeouts }) => timeouts.api,
    (operation: HostOperation, deadline: Deadline) => untilResponding(operation, { isUninterruptible: true }, deadline),
    { startsWithoutEngine: true },
);

async function untilResponding(
    operation: HostOperation,
    options: Pick<WaitOptions<true>, "isUninterruptible">,
    deadline: Deadline,
): Promise<void> {
    const { target, inputs, kind } = operation;
    const paths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
    await beginKubeletStart(operation, deadline);
    await explainedWait<true>(operation, {
        stage: STAGE,
        deadline,
        ...options,
        poll: async () => {
            const { status } = await target.probe(paths, deadline);
            if (status.state !== "answers") {
                await failIfCrashLooping(operation, { stage: STAGE, restarts: RESTARTS_TO_GIVE_UP }, deadline);
                return { seen: `k0s is not responding: ${status.reason}` };
            }
            if (kind === "worker") return { done: true };
            const member = await ownMember(operation, deadline);
            return member?.health === "healthy" ? { done: true } : { seen: "its etcd member is not healthy" };
        },
    });
}

/** Restarts k0s so that the kubelet registers its missing Node object again. */
export const restartForNode = milestone(
    "restarting k0s",
    ({ timeouts }) => timeouts.stop,
    async (operation: HostOperation, deadline: Deadline) => {
        if (operation.kind === "controller") await requireQuorumWithout(operation, deadline);
        await restart(operation, deadline);
    },
);

/** This voter is unavailable while it restarts, so the other voters must form a quorum without it (safety.md 8). */
async function requireQuorumWithout(operation: HostOperation, deadline: Deadline): Promise<void> {
    const facts = await readCluster(operation.cluster, { lease: operation.held.lease }, deadline);
    const { voters, healthy } = countVoters(facts);
    const own = memberAt(facts.members, operation.peerAddress);
    const others = own?.health === "healthy" ? healthy - 1 : healthy;
    // With one or two voters, every restart interrupts quorum, so refusing would make the repair impossible.
    if (voters <= 2 || others >= majority(voters)) return;
    throw new RefusedError({
        stage: "restarting k0s",
        host: operation.target.address,
        what: "etcd would lose its quorum while this controller restarts",
        output: facts.members.map(describeHealth).join("\n"),
        advice: ["Repair the other controllers first.", unchanged(operation.wasAlreadyChanged)],
        topic: "quorum",
    });
}

async function ownMember(operation: HostOperation, deadline: Deadline): Promise<Member | undefined> {
    return memberAt((await readCluster(operation.cluster, {}, deadline)).members, operation.peerAddress);
}
