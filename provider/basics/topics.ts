import { documentPath } from "./docs-path";

/** The sections of `docs/runbook.md` that errors link to. A test verifies that each exists. */
const RUNBOOK_TOPICS = [
    "member-on-wiped-host",
    "unhealthy-bystander",
    "ghost-member",
    "second-cluster",
    "quorum",
    "stranded-workers",
    "lock-held",
    "broken-installation",
    "workloads",
    "upgrade-failed",
    "k0s-settings",
    "lone-controller",
    "bootstrap-spent",
    "still-declared",
] as const;

/** The rarer ones, in `docs/errors.md`. */
const REFERENCE_TOPICS = [
    "member-without-cr",
    "cr-status-never-written",
    "cr-status-stale",
    "removed-out-of-band",
    "interrupted-removal",
    "leave-in-progress",
    "foreign-cluster",
    "unknown-state",
    "storage",
    "other-machine",
    "other-owner",
    "wrong-role",
    "name-taken",
    "system-pods",
    "undeclared-settings",
    "version-mismatch",
    "upgrade-refused",
    "maintenance-failed",
    "configuration-files",
    "living-node",
    "renamed-machine",
    "directories",
    "bootstrap-refused",
    "replacement-refused",
    "other-cluster",
    "abandoned-join",
    "kubernetes-provider",
] as const;

export const TOPICS = [...RUNBOOK_TOPICS, ...REFERENCE_TOPICS] as const;

export type Topic = (typeof TOPICS)[number];

/** The last line of a message. */
export function runbookLink(topic: Topic): string {
    const page = RUNBOOK_TOPICS.some((other) => other === topic) ? "runbook.md" : "errors.md";
    return `Runbook: ${documentPath(page)}#${topic}`;
}
