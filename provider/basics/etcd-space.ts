import { documentPath } from "./docs-path";
import { adviceText, type ErrorDetails } from "./errors";

const QUOTA_EXCEEDED = "etcd has exceeded its space quota (NOSPACE alarm) and rejects all writes.";
const DEFRAGMENT_ADVICE = "Defragment it with `npx --no-install pulumi-mke defrag`";
const DEFRAGMENT_DOCS = `${documentPath("cli.md")}#defragmenting-etcd`;

export const ETCD_FULL_ADVICE = adviceText([QUOTA_EXCEEDED, `${DEFRAGMENT_ADVICE}: ${DEFRAGMENT_DOCS}`]);
export const ETCD_NEARLY_FULL_ADVICE = adviceText([
    "At the quota etcd rejects all writes.",
    `${DEFRAGMENT_ADVICE}: ${DEFRAGMENT_DOCS}`,
    "Or raise `quota-backend-bytes` in `k0sConfig`.",
]);
/**
 * Advice for when `pulumi-mke defrag` has freed too little space. The user must edit k0s.yaml by hand, because
 * `pulumi up` takes its lock by writing a Lease, and a full etcd rejects that write.
 */
export const RAISE_QUOTA_ADVICE = adviceText([
    "Delete objects that you no longer need, then run the command again.",
    "Or first raise `quota-backend-bytes` in `spec.storage.etcd.extraArgs` in each controller's " +
        "k0s.yaml, and restart k0s on one controller at a time.",
    "Put the new quota into `k0sConfig` too, or a later `pulumi up` may lower it.",
]);

/** Matches errors of both etcd and the API server, which passes etcd's message on. */
export function isOutOfSpace(errorMessage: string): boolean {
    return errorMessage.includes("database space exceeded");
}

/** Advice for a write that etcd rejected for lack of space. Undefined for any other error. */
export function outOfSpaceAdvice(errorMessage: string): Pick<ErrorDetails, "advice" | "concern"> | undefined {
    return isOutOfSpace(errorMessage)
        ? { advice: `${QUOTA_EXCEEDED} ${DEFRAGMENT_ADVICE}.`, concern: "unhealthy-bystander" }
        : undefined;
}
