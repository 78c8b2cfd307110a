import { documentPath } from "./documents";
import type { ErrorDetails } from "./errors";

const FULL = "etcd has exceeded its space quota (NOSPACE alarm) and rejects all writes.";
const DEFRAGMENT = "Defragment it with `npx --no-install pulumi-mke defrag`";
const MANUAL = `${documentPath("cli.md")}#defragmenting-etcd`;

export const FREE_ETCD_SPACE = `${FULL} ${DEFRAGMENT}: ${MANUAL}`;
export const AVOID_FULL_ETCD = `At the quota etcd rejects all writes. ${DEFRAGMENT}, or raise \`quota-backend-bytes\`: ${MANUAL}`;
/** `pulumi up` cannot change the quota of a full etcd, because it must first write a Lease to take its lock. */
export const RAISE_QUOTA =
    "Delete objects that you no longer need, or raise `quota-backend-bytes` in `spec.storage.etcd.extraArgs` in each controller's " +
    "k0s.yaml and restart k0s on one controller at a time. Then run the command again.";

/** Matches errors of both etcd and the API server, which passes etcd's message on. */
export function isOutOfSpace(failure: string): boolean {
    return failure.includes("database space exceeded");
}

/** Advice for a write that etcd rejected for lack of space. */
export function adviceOnSpace(failure: string): Pick<ErrorDetails, "advice" | "topic"> | undefined {
    return isOutOfSpace(failure) ? { advice: `${FULL} ${DEFRAGMENT}.`, topic: "unhealthy-bystander" } : undefined;
}
