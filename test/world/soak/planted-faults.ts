/** The catalogue of deliberate provider bugs that `--planted` must detect. */
import type { Patch } from "../engine/simulated-process";
import type { Change } from "./edits/node-programs";
import type { ProgramSpec } from "./edits/program";
import type { Protection } from "./workloads/intent";

/** Narrows the random choices to the situation that exposes a bug, so that few operations are needed. */
export interface Focus {
    readonly controllers?: number;
    readonly workers?: number;
    readonly stacks?: 2;
    readonly backups?: true;
    /** The edit that `--mode faults` chooses most of the time. */
    readonly change?: Change;
    /** Selects by title the faults to inject into machines and the cluster (see `faults/`). Default: no faults. */
    readonly faults?: RegExp;
    /** Selects by title the points in a command at which a fault or a kill occurs. */
    readonly triggers?: RegExp;
    /** Whether a trigger interrupts the command instead of injecting a fault. */
    readonly kills?: boolean;
    /** Selects edits by title, and runs `--mode slips` instead of `--mode faults`. */
    readonly mistakes?: RegExp;
    /** Runs `--mode operator` with this `drain.protection`, instead of `--mode faults`. */
    readonly protection?: Protection;
    readonly program?: Pick<ProgramSpec, "onDestroy" | "minControllers" | "maxUnavailable">;
}

/** A bug that is patched into the compiled provider. */
export interface PlantedFault {
    readonly title: string;
    readonly patches: readonly Patch[];
    readonly focus: Focus;
    /** The first seed to try, which is known to expose the bug. Default: 1. */
    readonly seed?: number;
    /** A test that catches a bug that no known seed exposes. The soak tries such a bug only if `--only` selects it. */
    readonly caughtBy?: { readonly file: string; readonly title: string };
}

/** Inserts a statement at the start of a function, typically an early return. */
function stub(file: string, name: string, statement: string): Patch {
    return {
        file,
        from: new RegExp(`^( *)((?:async )?(?:function )?${name}\\(.*\\) \\{)$`, "m"),
        to: `$1$2 ${statement}`,
    };
}

const ANY_MACHINE = stub("decide/state/identity", "isOtherMachine", "return false;");
/** Disables the health check, which would otherwise refuse an operation before any quorum check does. */
const ANY_HEALTH = stub("decide/state/cluster-health", "clusterProblems", "return [];");
const NO_REMOVAL = stub("stages/membership/leave-etcd", "removeViaEtcdApi", "return;");
/** Accepts a host key that differs from the first key seen, or from the key in the state. */
const ANY_HOST_KEY: readonly Patch[] = [
    { file: "adapters/ssh/dial", from: "pin?.hostKey ?? parseExpectedHostKey(sshSettings, host)", to: "undefined" },
    { file: "adapters/ssh/endpoint", from: /if \(.*peerKey.*\)$/m, to: "if (true)" },
];
/** Also disables the check of the machine ID and ownership token that precedes every mutating remote script. */
const UNGUARDED: readonly Patch[] = [
    { file: "adapters/host/machine-guard", from: "ON_MACHINE: this.machine.machineId", to: 'ON_MACHINE: ""' },
    { file: "adapters/host/machine-guard", from: /ON_TOKENS: .*/, to: 'ON_TOKENS: "",' },
    ...ANY_HOST_KEY,
];

const RUN_GUARDS = "decide/plans/run-guards";

// Patterns for `Focus.faults`: a node that no stack owns takes over an address, or a host or its etcd goes down.
const REPLACED = /foreign node of this cluster/;
const DOWN = /loses power|etcd that hangs/;
const SMALL = { controllers: 3, workers: 0 };
const WITH_WORKERS = { controllers: 1, workers: 2 };
/** Only removals, without faults or kills. */
const REMOVALS = { ...SMALL, workers: 1, change: "remove", kills: false } as const;

/** Each entry disables every safeguard against one kind of harm. */
export const PLANTED_FAULTS: readonly PlantedFault[] = [
    {
        title: "any member with the node's name and address counts as the node's own",
        patches: [stub("decide/state/member-ownership", "isOwnMember", "return true;")],
        focus: { ...SMALL, change: "remove", faults: REPLACED, kills: false },
    },
    {
        title: "the cluster is not rechecked under the lock or before a leave",
        seed: 10,
        patches: [
            {
                file: "operations/reconcile/loop",
                from: /await gatherAndPlan\(.*preliminary\.persistentState\);/,
                to: "preliminary;",
            },
            stub("stages/checks/recheck-membership", "requireRemovable", "return;"),
            ANY_HEALTH,
        ],
        focus: { ...SMALL, change: "remove", faults: DOWN, triggers: /locked|recorded|cordoned/, kills: false },
    },
    {
        title: "the quorum size is off by one",
        patches: [
            { file: "model/majority", from: "Math.floor(voters / 2) + 1", to: "Math.floor(voters / 2)" },
            ANY_HEALTH,
        ],
        focus: { ...SMALL, change: "remove", faults: DOWN, kills: false },
    },
    {
        title: "any controller may leave",
        patches: [stub("decide/plans/quorum", "mayRemove", "return { ok: true };"), ANY_HEALTH],
        focus: { ...SMALL, change: "remove", faults: DOWN, kills: false },
    },
    {
        title: "controllers join while others are broken",
        patches: [stub("decide/plans/quorum", "mayAdd", "return { ok: true };"), ANY_HEALTH],
        focus: { ...SMALL, change: "add", faults: DOWN, kills: false },
    },
    {
        title: "a controller of another cluster is accepted as a helper",
        caughtBy: { file: "cluster/helper", title: "two controllers belong to different clusters" },
        patches: [
            stub("cluster/same-cluster", "isSameCluster", "return true;"),
            stub("cluster/same-cluster", "describePinMismatch", "return undefined;"),
        ],
        focus: { ...SMALL, faults: /cluster of its own/, kills: false },
    },
    {
        title: "a second etcd cluster is mistaken for the managed cluster",
        patches: [
            stub("decide/plans/plan-common", "refuseSecondCluster", "return undefined;"),
            stub("decide/plans/plan-common", "refuseUnlistedMember", "return undefined;"),
        ],
        focus: { ...SMALL, change: "remove", faults: /cluster of its own/, kills: false },
    },
    {
        title: "the lock's operation record is applied to any machine at the address",
        seed: 3,
        patches: [
            {
                file: "decide/plans/plan-add",
                from: "return isOwnedHost || !hasK0sServiceOrData(host)",
                to: "return true",
            },
            // A killed create leaves no state, and therefore no node name by which to find its lock.
            {
                file: "operations/reconcile/locks",
                from: /if \(nodeName === undefined.*\)/,
                to: 'nodeName ??= inputs.owner.split("/").at(-1);\n    if (false)',
            },
            { file: "operations/reconcile/facts", from: 'action === "add" ? undefined : record', to: "record" },
        ],
        focus: { ...WITH_WORKERS, change: "add", faults: /unfinished join/, triggers: /installed/, kills: true },
    },
    {
        title: "a removal changes a foreign machine",
        patches: [{ file: "operations/reconcile/remove-node", from: "plan.touchesHost ?", to: "true ?" }],
        focus: { ...WITH_WORKERS, change: "remove", faults: /another cluster/, kills: false },
    },
    {
        title: "a changed machine ID is ignored",
        caughtBy: { file: "decide/plans/remove-without-host", title: "another machine has the address now" },
        patches: [ANY_MACHINE, ...ANY_HOST_KEY],
        focus: { ...WITH_WORKERS, change: "remove", faults: REPLACED, kills: false },
    },
    {
        title: "a host with another cluster's CA counts as a member",
        patches: [stub("decide/state/identity", "identifyHostCluster", 'return "same-cluster";'), ANY_MACHINE],
        focus: { ...WITH_WORKERS, change: "remove", faults: /another cluster/, kills: false },
    },
    {
        title: "a machine that is replaced during an operation goes unnoticed",
        patches: UNGUARDED,
        focus: {
            ...WITH_WORKERS,
            change: "remove",
            faults: /foreign node of/,
            triggers: /cordoned|drained/,
            kills: false,
        },
    },
    {
        title: "a leave is not rechecked after the drain",
        caughtBy: { file: "stages/checks/check-cluster", title: "another controller died since it was decided" },
        patches: [stub("stages/checks/recheck-membership", "requireRemovable", "return;")],
        focus: { ...SMALL, change: "remove", faults: DOWN, triggers: /cordoned|drained/, kills: false },
    },
    {
        title: "nodes are drained after they left",
        patches: [
            { file: "pipelines/remove-controller", from: 'steps.order !== "leave-first"', to: "false" },
            {
                file: "pipelines/remove-controller",
                from: /const hasDiedDuringDrain = .*;/,
                to: "const hasDiedDuringDrain = true;",
            },
        ],
        focus: REMOVALS,
    },
    {
        title: "nodes are not drained",
        patches: [{ file: "pipelines/drain-and-remove", from: "inputs.drain.enabled ?", to: "false ?" }],
        focus: REMOVALS,
    },
    {
        title: "pods of DaemonSets are evicted",
        patches: [stub("stages/node/drain-round", "isEvictable", "return true;")],
        focus: REMOVALS,
    },
    {
        title: "no operation is recorded",
        seed: 33,
        patches: [stub("stages/record-operation", "writeOperationRecord", "return;")],
        focus: { ...SMALL, change: "add", triggers: /installed|stopped|removed from etcd/, kills: true },
    },
    {
        title: "the lock is not renewed",
        seed: 57,
        patches: [stub("lock/held-lease", "renewOnce", "return true;")],
        focus: REMOVALS,
    },
    {
        title: "a suspended run continues without its lock",
        caughtBy: { file: "lock/held-lease", title: "the process was suspended past its expiry" },
        patches: [
            stub("lock/held-lease", "assertHeld", "return;"),
            stub("lock/held-lease", "requireRecentRenewal", "return;"),
        ],
        focus: { ...WITH_WORKERS, change: "remove", triggers: /locked|cordoned|drained/, kills: true },
    },
    {
        title: "the lock is not released",
        patches: [stub("lock/held-lease", "release", "this.renewalAbort.abort(); return;")],
        focus: REMOVALS,
    },
    {
        title: "two operations hold the lock at a time",
        patches: [stub("lock/leases", "isFree", "return true;")],
        focus: { ...SMALL, stacks: 2, change: "replace", kills: false },
    },
    {
        title: "a rollback removes an administrator's cordon",
        seed: 17,
        patches: [
            { file: "stages/node/drain-node", from: /if \(node\?\.unschedulable === true && .*\)/, to: "if (false)" },
        ],
        focus: { ...WITH_WORKERS, change: "remove", faults: /cordoned|budget/, kills: false },
    },
    {
        title: "unmanaged labels are removed",
        patches: [
            {
                file: "stages/node/mark-node",
                from: /const managedKeys = .*;/,
                to: "const managedKeys = Object.keys(node?.labels ?? {});",
            },
        ],
        focus: { ...WITH_WORKERS, change: "mark", faults: /labelled/, kills: false },
    },
    {
        title: "unmanaged taints are removed",
        patches: [
            {
                file: "decide/host/taints",
                from: "currentTaints.filter(isKept)",
                to: "currentTaints.filter(() => false)",
            },
        ],
        focus: { ...WITH_WORKERS, change: "mark", faults: /labelled/, kills: false },
    },
    { title: "a member is assumed to have left etcd", patches: [NO_REMOVAL], focus: { ...REMOVALS, controllers: 2 } },
    {
        title: "a machine is reset while its member is in etcd",
        patches: [NO_REMOVAL, stub("stages/membership/leave-etcd", "verifyMemberLeft", "return;")],
        focus: { ...REMOVALS, controllers: 2 },
    },
    {
        title: "k0s is never stopped",
        patches: [stub("stages/service/reset-host", "disableAndStop", "return;")],
        focus: { ...WITH_WORKERS, change: "remove", kills: false },
    },
    {
        title: "a controller restarts while others are down",
        seed: 85,
        patches: [stub("decide/plans/restart", "mayRestart", "return { ok: true, interruptsApi: false };"), ANY_HEALTH],
        focus: { ...SMALL, change: "flags", faults: DOWN, kills: false },
    },
    {
        title: "a controller is started without its data",
        seed: 143,
        patches: [
            { file: "decide/plans/repair", from: /if \(unit === undefined \|\| .*\)/, to: "if (unit === undefined)" },
        ],
        focus: { ...SMALL, change: "nothing", faults: /loses etcd's data/, kills: false },
    },
    {
        title: "older backups are deleted",
        patches: [
            { file: "adapters/host/backup-script", from: "KEEP: String(keep)", to: 'KEEP: "1"' },
            { file: "adapters/host/backup-script", from: "SPARE: protectedArchive", to: 'SPARE: ""' },
        ],
        focus: { ...REMOVALS, change: "add", backups: true },
    },
    {
        title: "a delete resets a host that the program lists",
        // The renamed resources fail to join, which alone would also stop the delete.
        patches: ["refuseListedHost", "refuseErasingHealthyNode"].map((guard) =>
            stub(RUN_GUARDS, guard, "return undefined;"),
        ),
        focus: { ...WITH_WORKERS, mistakes: /pool: renamed/ },
    },
    {
        title: "a node is removed although its successor failed to join",
        patches: [stub(RUN_GUARDS, "refuseErasingHealthyNode", "return undefined;")],
        focus: { ...WITH_WORKERS, mistakes: /pool: a successor/ },
    },
    {
        title: "a node is removed although its successor has no machine",
        patches: [stub("decide/state/joined-nodes", "findUnjoinedNodes", "return [];")],
        focus: { ...WITH_WORKERS, mistakes: /a new pool .* a machine fails/ },
    },
    {
        title: "removals go on after one has failed",
        patches: [stub(RUN_GUARDS, "refuseAfterFailure", "return undefined;")],
        focus: { ...WITH_WORKERS, mistakes: /shrinks .* a drain fails/ },
    },
    {
        title: "queued nodes begin after Ctrl-C",
        patches: [
            stub(RUN_GUARDS, "refuseAfterCancel", "return undefined;"),
            stub("basics/cancel-scope", "throwIfCancelled", "return;"),
        ],
        focus: { ...WITH_WORKERS, mistakes: /(shrinks|reinstalled).* Ctrl-C/ },
    },
    {
        title: "a run that declares a control plane destroys its cluster",
        patches: [
            stub(RUN_GUARDS, "refuseDestroyingCluster", "return undefined;"),
            stub("preview/refusals", "refuseDeleteFirst", "return undefined;"),
        ],
        focus: { controllers: 1, workers: 0, mistakes: /plane: reinstalled$/, program: { onDestroy: "reset" } },
    },
    {
        title: "onDestroy overrides an explicit minControllers",
        patches: [
            { file: "node-provider", from: "async check(olds, news) {", to: "$& delete news.intent?.minControllers;" },
        ],
        focus: { ...SMALL, mistakes: /below minControllers/, program: { onDestroy: "reset" } },
    },
    {
        title: "a host is reset before its successor's preflight",
        patches: [stub("operations/delete/check-successor", "checkSuccessor", "return;")],
        focus: { ...WITH_WORKERS, mistakes: /pool: .* preflight fails/ },
    },
    {
        title: "delete-first replacements do not take turns",
        patches: [stub("operations/delete/delete-before-replace", "replacementLimitFor", "return undefined;")],
        focus: { ...WITH_WORKERS, mistakes: /pool: reinstalled$/, program: { maxUnavailable: 1 } },
    },
    {
        title: "an erasure overlooks local volumes",
        patches: [stub("decide/workloads/volumes", "strandedVolumes", "return [];")],
        focus: { protection: "strict" },
        seed: 553,
    },
    {
        title: "an erasure does not wait for evicted pods",
        patches: [stub("decide/workloads/recovery", "findShortfall", "return undefined;")],
        focus: { protection: "strict" },
        seed: 95,
    },
    {
        title: "an erasure cuts a grace period short",
        patches: [stub("stages/node/grace-periods", "allowGracePeriods", 'return "";')],
        focus: { protection: "standard" },
        seed: 716,
    },
    {
        title: "an erasure overlooks a DaemonSet that fails on the remaining nodes",
        patches: [stub("decide/workloads/losses", "daemonSetLosses", "return [];")],
        focus: { protection: "standard" },
        seed: 830,
    },
    {
        title: "a drain takes the next pod of a stuck operator",
        patches: [stub("decide/workloads/losses", "nextPodLoss", "return undefined;")],
        focus: { protection: "standard" },
        seed: 494,
    },
    {
        title: "a drain evicts a pod that an ordered set cannot recreate",
        patches: [stub("decide/workloads/losses", "orderedSetLoss", "return undefined;")],
        focus: { protection: "strict" },
        seed: 768,
    },
    {
        title: "the claim of a last replica is deleted",
        patches: [stub("decide/workloads/replicas", "peerStatus", 'return "ready";')],
        focus: { protection: "strict" },
        seed: 330,
    },
];
