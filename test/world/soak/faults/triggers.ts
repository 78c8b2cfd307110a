/** The points in a command at which a fault or an interruption can occur, by title. */
import { isCordon, isEviction, isReset, isScript, type Matcher } from "../../engine/events";

function isApiWrite(pattern: RegExp): Matcher {
    return ({ kind, detail }) => kind === "api-write" && pattern.test(detail);
}

/** The triggers of `--mode faults`. Most lie between a check and the action that depends on the check. */
export const MEMBERSHIP_TRIGGERS: Readonly<Record<string, Matcher>> = {
    probed: isScript("probe"),
    locked: isApiWrite(/^(POST|PUT) \S+\/leases(\/pulumi-mke-\S+)?$/),
    // Any file is written to a host, typically the record of the operation that is about to begin.
    recorded: isScript("write-file"),
    cordoned: isApiWrite(/^PATCH \/api\/v1\/nodes\//),
    drained: isEviction,
    "asked to leave": isApiWrite(/^PATCH \S+\/etcdmembers\//),
    "removed from etcd": ({ kind, detail }) => kind === "etcd-write" && detail.startsWith("MemberRemove"),
    deleted: isApiWrite(/^DELETE \/api\/v1\/nodes\//),
    "stopped or started": isScript("service"),
    reset: isReset,
    installed: isScript("install-service"),
};

/** The triggers of `--mode operator`. */
export const WORKLOAD_TRIGGERS: Readonly<Record<string, Matcher>> = {
    "a Node becomes Ready": ({ detail }) => /^[cw]\d Ready$/.test(detail),
    "a cordon": isCordon,
    "an eviction": isEviction,
    "a claim's deletion, or a hook": ({ detail }) =>
        detail === "run-command" || detail.includes("/persistentvolumeclaims/"),
    "a hook": ({ detail }) => detail === "run-command",
    "a reset or a reboot": (event) => isReset(event) || event.detail === "reboot",
};
