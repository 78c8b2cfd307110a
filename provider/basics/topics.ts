import { documentPath } from "./docs-path";

/** The sections of `docs/runbook.md` that errors link to. A test verifies that each exists. */
export const TOPICS = [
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

export type Topic = (typeof TOPICS)[number];

/** The last line of a message. */
export function runbookLink(topic: Topic): string {
    return `Runbook: ${documentPath("runbook.md")}#${topic}`;
}
