import { documentPath } from "./documents";
import type { ErrorDetails } from "./errors";

const FULL = "etcd has exceeded its space quota (NOSPACE alarm) and rejects all writes.";
const REPAIR = "Defragment each member, then deactivate the alarm";
const RUNBOOK = `${documentPath("runbook.md")}#unhealthy-bystander`;

export const FREE_ETCD_SPACE = `${FULL} ${REPAIR}: ${RUNBOOK}`;
export const AVOID_FULL_ETCD = `At the quota etcd rejects all writes. Defragment each member, or raise \`quota-backend-bytes\`: ${RUNBOOK}`;

/** Advice for a write that etcd rejected for lack of space. The API server passes etcd's message on. */
export function adviceOnSpace(failure: string): Pick<ErrorDetails, "advice" | "topic"> | undefined {
    if (!failure.includes("database space exceeded")) return undefined;
    return { advice: `${FULL} ${REPAIR}; the runbook has the commands.`, topic: "unhealthy-bystander" };
}
