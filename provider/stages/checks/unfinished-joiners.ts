import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { readFailingApiChecks } from "../../cluster/cluster-view";
import { describeUnreadyApi } from "../../decide/health/api-server";
import { findUnfinishedJoiners } from "../../decide/join/unfinished-joiners";
import { parseAllRecords } from "../../lock/records";
import type { Member } from "../../model/cluster";
import type { Operation } from "../operation";
import { stage } from "../stage";

const STAGE = "checking the unfinished joins";
/** k0s gives its API server this long to become ready. */
const API_START_SECONDS = 120;

/**
 * A killed run leaves no failure behind. Without this check, each retry could add another voter that does not work.
 * Requires the lock, whose Lease has the records.
 */
export async function requireReadyJoiners(operation: Operation): Promise<void> {
    const { clusterFacts, heldLock, departures } = operation;
    const records = parseAllRecords(heldLock.lease);
    const joiners = findUnfinishedJoiners(clusterFacts.members, records, departures().declaredNodes);
    if (joiners.length > 0) await waitForJoiners(operation, joiners);
}

const waitForJoiners = stage(
    STAGE,
    API_START_SECONDS,
    async ({ cluster, clusterFacts, inputs }: Operation, joiners: readonly Member[], deadline: Deadline) => {
        const poll = async (): Promise<PollResult<true>> => {
            for (const member of joiners) {
                const failingChecks = await readFailingApiChecks(cluster, clusterFacts, member);
                const pendingReason = `${member.name} has not completed its join; ${describeUnreadyApi(failingChecks)}`;
                if (failingChecks.length > 0) return { pendingReason };
            }
            return { done: true };
        };
        const advice = "Fix that controller or give its resource another machine, then run `pulumi up` again.";
        await waitFor({ stage: STAGE, host: inputs.host, deadline, poll, advice });
    },
);
