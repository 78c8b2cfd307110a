import type { Deadline, PollResult } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { memberIdToHex } from "../../model/cluster";
import { normalizeAddress } from "../../model/addresses";
import { hostOf } from "../../cluster/cluster-view";
import { type ListedEtcdMember, readMembers } from "../../cluster/members";
import { redactSecrets } from "../../model/options/secrets";
import type { HostOperation } from "../operation";
import { failIfCrashLooping } from "../service/crash-loop";
import { waitWithDiagnosis } from "../service/wait-with-diagnosis";
import { stageValue, loggedStage } from "../stage";

const STAGE = "joining etcd";
const JOURNAL_LINES = 20;
/** A failing k0s restarts every 10 s. After two restarts, the journal shows the cause, so the wait is aborted. */
const MAX_RESTARTS = 2;
/** What k0s logs if an existing etcd member has the joining controller's address (observed.md 1). */
const ADDRESS_TAKEN = /Peer URLs already exists|member ID already exist/;

/**
 * Waits until etcd lists a started voter at the new node's address whose ID is not in `existingMemberIds`. Fails early
 * if the node's k0s service or journal shows that the join cannot succeed.
 */
export const waitForVoter = loggedStage(
    STAGE,
    ({ timeouts }) => timeouts.etcdJoin,
    async (operation: HostOperation, existingMemberIds: readonly bigint[], deadline: Deadline) => {
        const id = await waitWithDiagnosis<bigint>(operation, {
            stage: STAGE,
            deadline,
            advice: () =>
                `Check the journal of k0scontroller on ${operation.target.address}; then run \`pulumi up\` again.`,
            poll: () => checkVoter(operation, existingMemberIds, deadline),
            // The join token is invalidated when this wait ends, so abandoning it could break the join.
            isUninterruptible: true,
        });
        return stageValue(id, "voter");
    },
);

async function checkVoter(
    operation: HostOperation,
    existingMemberIds: readonly bigint[],
    deadline: Deadline,
): Promise<PollResult<bigint>> {
    const membersAtAddress = (await readMembers(operation.cluster)).filter(({ peerUrls }) =>
        peerUrls.some((url) => normalizeAddress(hostOf(url)) === operation.peerAddress),
    );
    const member = membersAtAddress.find(({ id }) => !existingMemberIds.includes(id));
    if (member !== undefined) {
        operation.progress.memberId = member.id;
        // etcd lists a member without a name until that member has started.
        const hasStarted = member.name !== "";
        if (hasStarted && !member.learner) return { done: member.id };
    }
    const isAddressTaken = membersAtAddress.some(({ id }) => existingMemberIds.includes(id));
    await failIfCrashLooping(operation, { stage: STAGE, restarts: MAX_RESTARTS }, deadline);
    // Check the journal only if an older member has the address now, because the logged error may be from an earlier
    // attempt.
    if (isAddressTaken) await failIfAddressTaken(operation, deadline);
    return { pendingReason: describeJoinProgress(member) };
}

function describeJoinProgress(member: ListedEtcdMember | undefined): string {
    if (member === undefined) return "no member at its address yet";
    const id = memberIdToHex(member.id);
    return member.name === "" ? `member ${id} was added and never started` : `member ${id} is a learner`;
}

async function failIfAddressTaken(
    { target, kind, peerAddress, inputs }: HostOperation,
    deadline: Deadline,
): Promise<void> {
    const journal = await target.journal(kind, JOURNAL_LINES, deadline);
    if (!ADDRESS_TAKEN.test(journal)) return;
    throw new RefusedError({
        stage: STAGE,
        host: target.address,
        what: `etcd still lists an older member at ${peerAddress}, so this join can never succeed`,
        evidence: redactSecrets(journal, inputs),
        topic: "member-on-wiped-host",
    });
}
