/** The catalogue of deliberate provider bugs that `--planted` must detect. */
import type { Patch } from "../engine/simulated-process";
import type { Change } from "./edits/node-programs";
import type { ProgramSpec } from "./edits/program";

/** Narrows the random choices to the situation that exposes a bug, so that few operations are needed. */
export interface Focus {
    readonly controllers?: number;
    readonly workers?: number;
    readonly stacks?: 2;
    readonly backups?: true | "shared";
    /** The edit that `--mode faults` chooses most of the time. */
    readonly change?: Change;
    /** Selects by title the faults to inject into machines and the cluster (see `faults/`). Default: no faults. */
    readonly faults?: RegExp;
    /** Selects by title the points in a command at which a fault or a kill occurs. */
    readonly triggers?: RegExp;
    /** A trigger kills or suspends the command instead of injecting a fault, and the trial ends with a recovery. */
    readonly interrupts?: true;
    /** Runs this mode instead of `--mode faults`. */
    readonly mode?: "manifests" | "histories" | "undeclared" | "operator";
    /** Selects edits by title, and runs `--mode slips` instead of `--mode faults`. */
    readonly edits?: RegExp;
    /** Selects cells by title, and runs `--mode days` instead of `--mode faults`. */
    readonly days?: string;
    /** Selects the manual changes of `--mode days` from the table of drift. Default: none. */
    readonly drift?: RegExp;
    /** In `--mode operator` and `--mode slips`: interrupts the edits. */
    readonly forcesInterruptions?: true;
    /** In `--mode operator`: previews every edit, and injects no fault. */
    readonly testsOneRun?: true;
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

function replace(file: string, from: string | RegExp, to: string): Patch {
    return { file, from, to };
}

/** Inserts a statement at the start of a function or method, typically an early return. */
function stub(file: string, name: string, statement: string): Patch {
    const signature = new RegExp(`^( *)((?:async )?(?:function )?${name}\\(.*\\) \\{)$`, "m");
    return replace(file, signature, `$1$2 ${statement}`);
}

const IGNORE_MACHINE_ID = stub("decide/identity/identity", "isOtherMachine", "return false;");
/** Disables the health check, which would otherwise refuse an operation before any quorum check does. */
const IGNORE_HEALTH = stub("decide/health/cluster-health", "clusterProblems", "return [];");
const SKIP_ETCD_REMOVAL = stub("stages/membership/leave-etcd", "removeViaEtcdApi", "return;");
/** Accepts a host key that differs from the first key seen, or from the key in the state. */
const IGNORE_HOST_KEY: readonly Patch[] = [
    replace("adapters/ssh/dial", "pin?.hostKey ?? parseExpectedHostKey(sshSettings, host)", "undefined"),
    replace("adapters/ssh/endpoint", /if \(.*peerKey.*\)$/m, "if (false)"),
];
/** Accepts any host key, and disables the check of the machine's identity that precedes each mutating script. */
const SKIP_MACHINE_GUARD: readonly Patch[] = [
    replace("adapters/host/machine-guard", "ON_MACHINE: this.machine.machineId", 'ON_MACHINE: ""'),
    replace("adapters/host/machine-guard", /ON_TOKENS: .*/, 'ON_TOKENS: "",'),
    ...IGNORE_HOST_KEY,
];

const RUN_GUARDS = "decide/removal/run-guards";

/** Selects the fault in which a node that no stack owns takes over an address. */
const REPLACED = /foreign node of this cluster/;
/** Selects the faults in which a host or its etcd goes down. */
const DOWN = /loses power|etcd that hangs/;
const NO_WORKERS = { controllers: 3, workers: 0 };
const WITH_WORKERS = { controllers: 1, workers: 2 };
/** Only removals, without faults or kills. */
const REMOVALS = { ...NO_WORKERS, workers: 1, change: "remove" } as const;

/** Each entry disables every safeguard against one kind of harm. */
export const PLANTED_FAULTS: readonly PlantedFault[] = [
    {
        title: "any member with the node's name and address counts as the node's own",
        patches: [stub("decide/etcd/member-ownership", "isOwnMember", "return true;")],
        focus: { ...NO_WORKERS, change: "remove", faults: REPLACED },
    },
    {
        title: "the cluster is not rechecked under the lock or before a leave",
        seed: 10,
        patches: [
            replace(
                "operations/reconcile/loop",
                /await gatherAndPlan\(.*preliminary\.persistentState\);/,
                "preliminary;",
            ),
            stub("stages/checks/recheck-membership", "requireRemovable", "return;"),
            IGNORE_HEALTH,
        ],
        focus: { ...NO_WORKERS, change: "remove", faults: DOWN, triggers: /locked|recorded|cordoned/ },
    },
    {
        title: "the quorum size is off by one",
        patches: [
            replace("model/membership/majority", "Math.floor(voters / 2) + 1", "Math.floor(voters / 2)"),
            IGNORE_HEALTH,
        ],
        focus: { ...NO_WORKERS, change: "remove", faults: DOWN },
    },
    {
        title: "any controller may leave",
        patches: [stub("decide/etcd/quorum", "mayRemove", "return { ok: true };"), IGNORE_HEALTH],
        focus: { ...NO_WORKERS, change: "remove", faults: DOWN },
    },
    {
        title: "controllers join while others are broken",
        patches: [stub("decide/etcd/quorum", "mayAdd", "return { ok: true };"), IGNORE_HEALTH],
        focus: { ...NO_WORKERS, change: "add", faults: DOWN },
    },
    {
        title: "a controller of another cluster is accepted as a helper",
        caughtBy: { file: "cluster/helper", title: "two controllers belong to different clusters" },
        patches: [
            stub("cluster/same-cluster", "isSameCluster", "return true;"),
            stub("cluster/same-cluster", "describePinMismatch", "return undefined;"),
        ],
        focus: { ...NO_WORKERS, faults: /cluster of its own/ },
    },
    {
        title: "a second etcd cluster is mistaken for the managed cluster",
        patches: [
            stub("decide/plans/plan-common", "refuseSecondCluster", "return undefined;"),
            stub("decide/plans/plan-common", "refuseUnlistedMember", "return undefined;"),
        ],
        focus: { ...NO_WORKERS, change: "remove", faults: /cluster of its own/ },
    },
    {
        title: "the lock's operation record is applied to any machine at the address",
        seed: 3,
        patches: [
            replace("decide/join/resume-add", "return isOwnedHost || !hasK0sServiceOrData(host)", "return true"),
            // A killed create leaves no state, and therefore no node name by which to find its lock.
            replace(
                "operations/reconcile/locks",
                /if \(nodeName === undefined.*\)/,
                'nodeName ??= inputs.owner.split("/").at(-1);\n    if (false)',
            ),
            replace("operations/reconcile/facts", 'action === "add" ? undefined : record', "record"),
        ],
        focus: { ...WITH_WORKERS, change: "add", faults: /unfinished join/, triggers: /installed/, interrupts: true },
    },
    {
        title: "a removal changes a foreign machine",
        patches: [replace("operations/reconcile/remove-node", "plan.touchesHost ?", "true ?")],
        focus: { ...WITH_WORKERS, change: "remove", faults: /another cluster/ },
    },
    {
        title: "a changed machine ID is ignored",
        caughtBy: { file: "decide/removal/remove-without-host", title: "another machine has the address now" },
        patches: [IGNORE_MACHINE_ID, ...IGNORE_HOST_KEY],
        focus: { ...WITH_WORKERS, change: "remove", faults: REPLACED },
    },
    {
        title: "a host with another cluster's CA counts as a member",
        patches: [stub("decide/identity/identity", "identifyHostCluster", 'return "same-cluster";'), IGNORE_MACHINE_ID],
        focus: { ...WITH_WORKERS, change: "remove", faults: /another cluster/ },
    },
    {
        title: "a machine that is replaced during an operation goes unnoticed",
        patches: SKIP_MACHINE_GUARD,
        focus: { ...WITH_WORKERS, change: "remove", faults: /foreign node of/, triggers: /cordoned|drained/ },
    },
    {
        title: "a leave is not rechecked after the drain",
        caughtBy: { file: "stages/checks/check-cluster", title: "another controller died since it was decided" },
        patches: [stub("stages/checks/recheck-membership", "requireRemovable", "return;")],
        focus: { ...NO_WORKERS, change: "remove", faults: DOWN, triggers: /cordoned|drained/ },
    },
    {
        title: "nodes are drained after they left",
        patches: [
            replace("pipelines/remove-controller", 'steps.order !== "leave-first"', "false"),
            replace(
                "pipelines/remove-controller",
                /const hasDiedDuringDrain = .*;/,
                "const hasDiedDuringDrain = true;",
            ),
        ],
        focus: REMOVALS,
    },
    {
        title: "nodes are not drained",
        patches: [replace("pipelines/drain-and-remove", "inputs.drain.enabled ?", "false ?")],
        focus: REMOVALS,
    },
    {
        title: "pods of DaemonSets are evicted",
        patches: [stub("stages/node/drain-round", "isEvictable", "return true;")],
        focus: REMOVALS,
    },
    {
        title: "no operation is recorded",
        seed: 38,
        patches: [stub("stages/record-operation", "writeOperationRecord", "return;")],
        focus: { ...NO_WORKERS, change: "add", triggers: /installed|stopped|removed from etcd/, interrupts: true },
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
        focus: { ...WITH_WORKERS, change: "remove", triggers: /locked|cordoned|drained/, interrupts: true },
    },
    {
        title: "the lock is not released",
        patches: [stub("lock/held-lease", "release", "this.renewalAbort.abort(); return;")],
        focus: REMOVALS,
    },
    {
        title: "two operations hold the lock at a time",
        patches: [stub("lock/leases", "isFree", "return true;")],
        focus: { ...NO_WORKERS, stacks: 2, change: "replace" },
    },
    {
        title: "a rollback removes an administrator's cordon",
        seed: 38,
        patches: [replace("stages/node/drain-node", "const hasOtherCordon =", "$& false &&")],
        focus: { ...WITH_WORKERS, change: "remove", faults: /cordoned|budget/ },
    },
    {
        title: "unmanaged labels are removed",
        patches: [
            replace(
                "decide/host/node-metadata",
                "[...managedKeysOf(node, input),",
                '[...(input === "labels" ? Object.keys(node?.labels ?? {}) : managedKeysOf(node, input)),',
            ),
        ],
        focus: { ...WITH_WORKERS, change: "mark", faults: /labelled/ },
    },
    {
        title: "unmanaged taints are removed",
        patches: [replace("decide/host/taints", "currentTaints.filter(isKept)", "currentTaints.filter(() => false)")],
        focus: { ...WITH_WORKERS, change: "mark", faults: /labelled/ },
    },
    {
        title: "a member is assumed to have left etcd",
        patches: [SKIP_ETCD_REMOVAL],
        focus: { ...REMOVALS, controllers: 2 },
    },
    {
        title: "a machine is reset while its member is in etcd",
        patches: [SKIP_ETCD_REMOVAL, stub("stages/membership/leave-etcd", "verifyMemberLeft", "return;")],
        focus: { ...REMOVALS, controllers: 2 },
    },
    {
        title: "k0s is never stopped",
        patches: [stub("stages/service/reset-host", "disableAndStop", "return;")],
        focus: { ...WITH_WORKERS, change: "remove" },
    },
    {
        title: "a controller restarts while others are down",
        seed: 85,
        patches: [
            stub("decide/rollout/restart", "mayRestart", "return { ok: true, interruptsApi: false };"),
            IGNORE_HEALTH,
        ],
        focus: { ...NO_WORKERS, change: "flags", faults: DOWN },
    },
    {
        title: "a controller is started without its data",
        patches: [replace("decide/repair/repair", /if \(unit === undefined \|\| .*\)/, "if (unit === undefined)")],
        focus: { ...NO_WORKERS, change: "nothing", faults: /loses etcd's data/ },
    },
    {
        title: "older backups are deleted",
        patches: [
            replace("adapters/host/backup-script", "KEEP: String(keep)", 'KEEP: "1"'),
            replace("adapters/host/backup-script", "SPARE: protectedArchive", 'SPARE: ""'),
        ],
        focus: { ...REMOVALS, change: "add", backups: true },
    },
    {
        title: "a shared backup is taken for its own copy",
        patches: [stub("stages/membership/transfer-backup", "isSameDirectory", "return false;")],
        focus: { ...REMOVALS, backups: "shared" },
    },
    {
        title: "a delete resets a host that the program lists",
        // The renamed resources fail to join, which alone would also stop the delete.
        patches: ["refuseListedHost", "refuseErasingHealthyNode"].map((guard) =>
            stub(RUN_GUARDS, guard, "return undefined;"),
        ),
        focus: { ...WITH_WORKERS, edits: /pool: renamed/ },
    },
    {
        title: "a node is removed although its successor failed to join",
        patches: [stub(RUN_GUARDS, "refuseErasingHealthyNode", "return undefined;")],
        focus: { ...WITH_WORKERS, edits: /pool: a successor/ },
    },
    {
        title: "a node is removed although its successor has no machine",
        patches: [stub("decide/join/joined-nodes", "findUnjoinedNodes", "return [];")],
        focus: { ...WITH_WORKERS, edits: /a new pool .* a machine fails/ },
    },
    {
        title: "removals go on after one has failed",
        patches: [stub(RUN_GUARDS, "refuseAfterFailure", "return undefined;")],
        focus: { ...WITH_WORKERS, edits: /shrinks .* a drain fails/ },
    },
    {
        title: "queued nodes begin after Ctrl-C",
        patches: [
            stub(RUN_GUARDS, "refuseAfterCancel", "return undefined;"),
            stub("basics/cancel-scope", "throwIfCancelled", "return;"),
        ],
        focus: { ...WITH_WORKERS, edits: /(shrinks|reinstalled).* Ctrl-C/ },
    },
    {
        title: "a run that declares a control plane destroys its cluster",
        patches: [
            stub(RUN_GUARDS, "refuseDestroyingCluster", "return undefined;"),
            stub("preview/refusals", "refuseDeleteFirst", "return undefined;"),
        ],
        focus: { controllers: 1, workers: 0, edits: /plane: reinstalled$/, program: { onDestroy: "reset" } },
    },
    {
        title: "onDestroy overrides an explicit minControllers",
        patches: [
            replace(
                "node-provider",
                "async function check(kind, run, olds, programInputs) {",
                "$& delete programInputs.intent?.minControllers;",
            ),
        ],
        focus: { ...NO_WORKERS, edits: /below minControllers/, program: { onDestroy: "reset" } },
    },
    {
        title: "a host is reset before its successor's preflight",
        patches: [stub("operations/delete/check-successor", "checkSuccessor", "return;")],
        focus: { ...WITH_WORKERS, edits: /pool: .* preflight fails/ },
    },
    {
        title: "delete-first replacements ignore maxUnavailable",
        patches: [stub("operations/delete/delete-before-replace", "replacementLimitFor", "return undefined;")],
        focus: { ...WITH_WORKERS, edits: /pool: reinstalled$/, program: { maxUnavailable: 1 } },
    },
    {
        title: "an erasure overlooks local volumes",
        patches: [stub("decide/workloads/volumes", "strandedVolumes", "return [];")],
        focus: { mode: "operator" },
        seed: 553,
    },
    {
        title: "an erasure does not wait for evicted pods",
        patches: [stub("decide/workloads/recovery", "findShortfall", "return undefined;")],
        focus: { mode: "operator" },
        seed: 95,
    },
    {
        title: "an erasure cuts a grace period short",
        patches: [stub("stages/node/grace-periods", "allowGracePeriods", 'return "";')],
        focus: { mode: "operator" },
        seed: 716,
    },
    {
        title: "an erasure overlooks a DaemonSet that fails on the remaining nodes",
        patches: [stub("decide/workloads/losses", "daemonSetLosses", "return [];")],
        focus: { mode: "operator" },
        seed: 841,
    },
    {
        title: "a drain evicts the next pod of a stuck operator",
        patches: [stub("decide/workloads/losses", "nextPodLoss", "return undefined;")],
        focus: { mode: "operator" },
        seed: 494,
    },
    {
        title: "a drain evicts a pod that an ordered set cannot recreate",
        patches: [stub("decide/workloads/losses", "orderedSetLoss", "return undefined;")],
        focus: { mode: "operator" },
        seed: 768,
    },
    {
        title: "the claim of a last replica is deleted",
        patches: [stub("decide/workloads/replicas", "peerStatus", 'return "ready";')],
        focus: { mode: "operator" },
        seed: 330,
    },
    {
        title: "a volume is switched without its last changes",
        patches: [
            replace(
                "stages/volumes/copy-volumes",
                "let totalBytes = 0;",
                'let totalBytes = 0; if (pass !== "live") return 0;',
            ),
        ],
        focus: { mode: "operator" },
        seed: 11,
    },
    {
        title: "a live preview checks nothing",
        patches: [stub("preview/live", "previewLive", "return;")],
        focus: { mode: "operator" },
        seed: 44,
    },
    {
        title: "only the preview of a deleted resource inherits a move",
        patches: [
            stub("operations/reconcile/remove-node", "removeNode", "delete round.session.inputs.drain.inheritedMoves;"),
        ],
        focus: { mode: "operator", testsOneRun: true },
        seed: 56,
    },
    {
        title: "an update does not store its drain rules",
        patches: [
            stub(
                "state/outputs",
                "encodeOutputs",
                "outputs = { ...outputs, drain: { ...outputs.drain, rules: undefined } };",
            ),
        ],
        focus: { mode: "operator", testsOneRun: true },
        seed: 16,
    },
    {
        title: "a plain up overlooks what a killed run has left",
        patches: [stub("operations/find-unfinished", "refreshIfUnfinished", "return undefined;")],
        focus: { mode: "operator", forcesInterruptions: true },
        seed: 25,
    },
    {
        title: "a controller gets its own manifests without the rest of their stack",
        patches: [
            stub(
                "decide/manifests/plan-stack",
                "planStack",
                "return { files: facts.declared, fates: {}, origins: {}, superseded: [], retired: [], lacking: [], moved: [] };",
            ),
        ],
        focus: { mode: "manifests" },
    },
    {
        title: "a dropped entry deletes a manifest that it did not create",
        patches: [stub("decide/manifests/entries", "originOf", 'return "created";')],
        focus: { mode: "histories" },
    },
    {
        title: "a manifest moves to another stack with its label",
        patches: [stub("decide/manifests/plan-stack", "findMoved", "return [];")],
        focus: { mode: "histories" },
    },
    {
        title: "a departing leader leaves outdated manifests to the next one",
        patches: [stub("decide/manifests/plan-handover", "withLeadersVersions", "return files;")],
        focus: { mode: "histories" },
    },
    {
        title: "a retired stack of manifests is handed on",
        patches: [stub("decide/manifests/plan-stack", "listRetired", "return [];")],
        focus: { mode: "histories" },
    },
    {
        title: "a replacement does not compare the old node's settings with its successor's",
        patches: [stub("decide/undeclared/undeclared", "findLacking", "return [];")],
        focus: { mode: "undeclared" },
    },
    {
        title: "the node of a killed join stays after the program has dropped it",
        patches: [
            stub(
                "decide/inventory/abandoned-joins",
                "selectUndeclaredJoins",
                "return { abandoned: [], undecided: [] };",
            ),
        ],
        focus: { days: "^none add" },
        seed: 250,
    },
    {
        title: "an update restarts k0s although its diff has denied that",
        patches: [stub("model/rollout/impact", "permits", "return true;")],
        focus: { days: "^none add", drift: /^`environment`/ },
        seed: 5,
    },
    {
        title: "an update defers a repair that its diff has announced",
        patches: [stub("decide/rollout/update-impact", "announcedImpact", 'return "none";')],
        focus: { ...WITH_WORKERS, faults: /its Node deleted/ },
    },
    {
        title: "drift is stored but not printed",
        patches: [stub("run/print-drift", "printDrift", "return;")],
        focus: { days: "^none refresh", drift: /^The binary has another version/ },
    },
];
