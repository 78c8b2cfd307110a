import type { Change } from "./programs";
import type { ProgramText } from "./slip-program";

/** A change in the compiled provider: in a file below `provider/`, this text becomes that. */
export interface Edit {
    readonly file: string;
    readonly from: string | RegExp;
    readonly to: string;
}

/** The situation in which a mistake shows, so that few operations lead there. What is left out is as in any life. */
export interface Focus {
    readonly controllers?: number;
    readonly workers?: number;
    readonly stacks?: 2;
    readonly backups?: true;
    readonly change?: Change;
    /** Titles of faults; none: nothing goes wrong by itself. */
    readonly faults?: RegExp;
    readonly moments?: RegExp;
    /** Whether what happens in the midst of a command is the end of its process. */
    readonly kills?: boolean;
    /** Titles of slips. If set, the life is one of `--mode slips`. */
    readonly slips?: RegExp;
    /** If set, the life is one of `--mode operator` under this policy. */
    readonly protection?: "strict" | "standard";
    readonly program?: Partial<Pick<ProgramText, "onDestroy" | "minControllers" | "maxUnavailable">>;
}

export interface Planted {
    readonly what: string;
    readonly edits: readonly Edit[];
    readonly in: Focus;
    /** The first seed to try: one that is known to expose the fault. Default 1. */
    readonly seed?: number;
    /** A test that catches it, for a fault that no seed is known to expose. The soak then tries it only if `--only` selects it. */
    readonly caughtBy?: { readonly file: string; readonly title: string };
}

/** The function does this from now on, and nothing else. */
function does(file: string, name: string, what: string): Edit {
    return { file, from: new RegExp(`^( *)((?:async )?(?:function )?${name}\\(.*\\) \\{)$`, "m"), to: `$1$2 ${what}` };
}

const ANY_MACHINE = does("decide/state/identity", "isOtherMachine", "return false;");
/** Nothing is wrong with any cluster: this stands before what counts members. */
const ANY_HEALTH = does("decide/state/cluster-health", "clusterProblems", "return [];");
const NO_REMOVAL = does("stages/membership/leave-etcd", "removeViaEtcdApi", "return;");
/** Accepts another host key than the first one seen, or the one in the state. */
const ANY_HOST_KEY: readonly Edit[] = [
    { file: "adapters/ssh/dial", from: "pin?.hostKey ?? parseExpectedHostKey(sshSettings, host)", to: "undefined" },
    { file: "adapters/ssh/endpoint", from: /if \(.*peerKey.*\)$/m, to: "if (true)" },
];
/** Also drops the check of the machine that precedes every remote script. */
const UNGUARDED: readonly Edit[] = [
    { file: "adapters/host/machine-guard", from: "ON_MACHINE: this.machine.machineId", to: 'ON_MACHINE: ""' },
    { file: "adapters/host/machine-guard", from: /ON_TOKENS: .*/, to: 'ON_TOKENS: "",' },
    ...ANY_HOST_KEY,
];

const RUN_GUARDS = "decide/plans/run-guards";

const REPLACED = /somebody's node of this cluster/;
const DOWN = /loses its power|etcd that hangs/;
const SMALL = { controllers: 3, workers: 0 };
const WITH_WORKERS = { controllers: 1, workers: 2 };
/** Nothing but removals. */
const CALM = { ...SMALL, workers: 1, change: "remove", kills: false } as const;

/** Mistakes that somebody might make in the provider; each takes away all that stands between it and harm. */
export const PLANTED: readonly Planted[] = [
    {
        what: "whoever has the node's name and address is the node",
        edits: [does("decide/state/member-ownership", "isOwnMember", "return true;")],
        in: { ...SMALL, change: "remove", faults: REPLACED, kills: false },
    },
    {
        what: "nothing is looked at again under the lock and before the leave",
        seed: 10,
        edits: [
            {
                file: "operations/reconcile/loop",
                from: /await gatherAndPlan\(.*preliminary\.persistentState\);/,
                to: "preliminary;",
            },
            does("stages/checks/recheck-membership", "requireRemovable", "return;"),
            ANY_HEALTH,
        ],
        in: { ...SMALL, change: "remove", faults: DOWN, moments: /locked|recorded|cordoned/, kills: false },
    },
    {
        what: "a majority is one less",
        edits: [
            { file: "model/majority", from: "Math.floor(voters / 2) + 1", to: "Math.floor(voters / 2)" },
            ANY_HEALTH,
        ],
        in: { ...SMALL, change: "remove", faults: DOWN, kills: false },
    },
    {
        what: "any controller may leave",
        edits: [does("decide/plans/quorum", "mayRemove", "return { ok: true };"), ANY_HEALTH],
        in: { ...SMALL, change: "remove", faults: DOWN, kills: false },
    },
    {
        what: "controllers join while others are broken",
        edits: [does("decide/plans/quorum", "mayAdd", "return { ok: true };"), ANY_HEALTH],
        in: { ...SMALL, change: "add", faults: DOWN, kills: false },
    },
    {
        what: "controllers of other clusters count as this one's",
        caughtBy: { file: "cluster/helper", title: "two controllers belong to different clusters" },
        edits: [
            does("cluster/same-cluster", "isSameCluster", "return true;"),
            does("cluster/same-cluster", "describePinMismatch", "return undefined;"),
        ],
        in: { ...SMALL, faults: /cluster of its own/, kills: false },
    },
    {
        what: "a second etcd cluster is taken for this one",
        edits: [
            does("decide/plans/plan-common", "refuseSecondCluster", "return undefined;"),
            does("decide/plans/plan-common", "refuseUnlistedMember", "return undefined;"),
        ],
        in: { ...SMALL, change: "remove", faults: /cluster of its own/, kills: false },
    },
    {
        what: "a record in the lock speaks of whatever machine answers",
        seed: 3,
        edits: [
            {
                file: "decide/plans/plan-add",
                from: "return isOwnedHost || !hasK0sServiceOrData(host)",
                to: "return true",
            },
            // A create that was killed leaves no state, and with it no name by which its lock is found.
            {
                file: "operations/reconcile/locks",
                from: /if \(nodeName === undefined.*\)/,
                to: 'nodeName ??= inputs.owner.split("/").at(-1);\n    if (false)',
            },
            { file: "operations/reconcile/facts", from: 'action === "add" ? undefined : record', to: "record" },
        ],
        in: { ...WITH_WORKERS, change: "add", faults: /half made/, moments: /installed/, kills: true },
    },
    {
        what: "machines that are not ours are changed too",
        edits: [{ file: "operations/reconcile/remove-node", from: "plan.touchesHost ?", to: "true ?" }],
        in: { ...WITH_WORKERS, change: "remove", faults: /another cluster/, kills: false },
    },
    {
        what: "no machine is another one",
        caughtBy: { file: "decide/plans/remove-without-host", title: "another machine has the address now" },
        edits: [ANY_MACHINE, ...ANY_HOST_KEY],
        in: { ...WITH_WORKERS, change: "remove", faults: REPLACED, kills: false },
    },
    {
        what: "every CA is this cluster's, on every machine",
        edits: [does("decide/state/identity", "identifyHostCluster", 'return "same-cluster";'), ANY_MACHINE],
        in: { ...WITH_WORKERS, change: "remove", faults: /another cluster/, kills: false },
    },
    {
        what: "a machine that changes in the midst is not noticed",
        edits: UNGUARDED,
        in: { ...WITH_WORKERS, change: "remove", faults: /somebody's node/, moments: /cordoned|drained/, kills: false },
    },
    {
        what: "a leave is not judged again after the drain",
        caughtBy: { file: "stages/checks/check-cluster", title: "another controller died since it was decided" },
        edits: [does("stages/checks/recheck-membership", "requireRemovable", "return;")],
        in: { ...SMALL, change: "remove", faults: DOWN, moments: /cordoned|drained/, kills: false },
    },
    {
        what: "nodes are drained after they left",
        edits: [
            { file: "pipelines/remove-controller", from: 'steps.order !== "leave-first"', to: "false" },
            {
                file: "pipelines/remove-controller",
                from: /const hasDiedDuringDrain = .*;/,
                to: "const hasDiedDuringDrain = true;",
            },
        ],
        in: CALM,
    },
    {
        what: "nodes are not drained",
        edits: [{ file: "pipelines/drain-and-remove", from: "inputs.drain.enabled ?", to: "false ?" }],
        in: CALM,
    },
    {
        what: "pods of DaemonSets are evicted",
        edits: [does("stages/node/drain-round", "isEvictable", "return true;")],
        in: CALM,
    },
    {
        what: "no operation is recorded",
        seed: 33,
        edits: [does("stages/record-operation", "writeOperationRecord", "return;")],
        in: { ...SMALL, change: "add", moments: /installed|stopped|taken out/, kills: true },
    },
    {
        what: "the lock is not renewed",
        seed: 57,
        edits: [does("lock/held-lease", "renewOnce", "return true;")],
        in: CALM,
    },
    {
        what: "whoever slept goes on without its lock",
        caughtBy: { file: "lock/held-lease", title: "the process was suspended past its expiry" },
        edits: [
            does("lock/held-lease", "assertHeld", "return;"),
            does("lock/held-lease", "requireRecentRenewal", "return;"),
        ],
        in: { ...WITH_WORKERS, change: "remove", moments: /locked|cordoned|drained/, kills: true },
    },
    {
        what: "the lock is not given back",
        edits: [does("lock/held-lease", "release", "this.renewalAbort.abort(); return;")],
        in: CALM,
    },
    {
        what: "two operations hold the lock at a time",
        edits: [does("lock/leases", "isFree", "return true;")],
        in: { ...SMALL, stacks: 2, change: "replace", kills: false },
    },
    {
        what: "whoever cordoned, it is taken back",
        seed: 6,
        edits: [
            { file: "stages/node/drain-node", from: /if \(node\?\.unschedulable === true && .*\)/, to: "if (false)" },
        ],
        in: { ...WITH_WORKERS, change: "remove", faults: /cordoned|budget/, kills: false },
    },
    {
        what: "others' labels are taken away",
        edits: [
            {
                file: "stages/node/mark-node",
                from: /const managedKeys = .*;/,
                to: "const managedKeys = Object.keys(node?.labels ?? {});",
            },
        ],
        in: { ...WITH_WORKERS, change: "mark", faults: /labelled/, kills: false },
    },
    {
        what: "others' taints are taken away",
        edits: [
            {
                file: "decide/host/taints",
                from: "currentTaints.filter(isKept)",
                to: "currentTaints.filter(() => false)",
            },
        ],
        in: { ...WITH_WORKERS, change: "mark", faults: /labelled/, kills: false },
    },
    { what: "a leave is taken for granted", edits: [NO_REMOVAL], in: { ...CALM, controllers: 2 } },
    {
        what: "a machine is reset while its member is in etcd",
        edits: [NO_REMOVAL, does("stages/membership/leave-etcd", "verifyMemberLeft", "return;")],
        in: { ...CALM, controllers: 2 },
    },
    {
        what: "k0s is never stopped",
        edits: [does("stages/service/reset-host", "disableAndStop", "return;")],
        in: { ...WITH_WORKERS, change: "remove", kills: false },
    },
    {
        what: "a controller restarts while others are down",
        seed: 85,
        edits: [does("decide/plans/restart", "mayRestart", "return { ok: true, interruptsApi: false };"), ANY_HEALTH],
        in: { ...SMALL, change: "flags", faults: DOWN, kills: false },
    },
    {
        what: "a controller is started without its data",
        seed: 143,
        edits: [
            { file: "decide/plans/repair", from: /if \(unit === undefined \|\| .*\)/, to: "if (unit === undefined)" },
        ],
        in: { ...SMALL, change: "nothing", faults: /loses etcd's data/, kills: false },
    },
    {
        what: "older backups go",
        edits: [
            { file: "adapters/host/backup-script", from: "KEEP: String(keep)", to: 'KEEP: "1"' },
            { file: "adapters/host/backup-script", from: "SPARE: protectedArchive", to: 'SPARE: ""' },
        ],
        in: { ...CALM, change: "add", backups: true },
    },
    {
        what: "a delete resets a host that the program lists",
        // The renamed resources fail to join, which alone would also stop the delete.
        edits: ["refuseListedHost", "refuseErasingHealthyNode"].map((guard) =>
            does(RUN_GUARDS, guard, "return undefined;"),
        ),
        in: { ...WITH_WORKERS, slips: /pool: renamed/ },
    },
    {
        what: "a node is removed although its successor failed to join",
        edits: [does(RUN_GUARDS, "refuseErasingHealthyNode", "return undefined;")],
        in: { ...WITH_WORKERS, slips: /pool: a successor/ },
    },
    {
        what: "a node is removed although its successor has no machine",
        edits: [does("decide/state/joined-nodes", "findUnjoinedNodes", "return [];")],
        in: { ...WITH_WORKERS, slips: /a new pool .* a machine fails/ },
    },
    {
        what: "removals go on after one has failed",
        edits: [does(RUN_GUARDS, "refuseAfterFailure", "return undefined;")],
        in: { ...WITH_WORKERS, slips: /shrinks .* a drain fails/ },
    },
    {
        what: "queued nodes begin after Ctrl-C",
        edits: [
            does(RUN_GUARDS, "refuseAfterCancel", "return undefined;"),
            does("basics/cancel-scope", "throwIfCancelled", "return;"),
        ],
        in: { ...WITH_WORKERS, slips: /(shrinks|reinstalled).* Ctrl-C/ },
    },
    {
        what: "a run that declares a control plane destroys its cluster",
        edits: [
            does(RUN_GUARDS, "refuseDestroyingCluster", "return undefined;"),
            does("preview/refusals", "refuseDeleteFirst", "return undefined;"),
        ],
        in: { controllers: 1, workers: 0, slips: /plane: reinstalled$/, program: { onDestroy: "reset" } },
    },
    {
        what: "onDestroy overrides an explicit minControllers",
        edits: [
            { file: "node-provider", from: "async check(olds, news) {", to: "$& delete news.intent?.minControllers;" },
        ],
        in: { ...SMALL, slips: /below minControllers/, program: { onDestroy: "reset" } },
    },
    {
        what: "a host is reset before its successor's preflight",
        edits: [does("operations/delete/check-successor", "checkSuccessor", "return;")],
        in: { ...WITH_WORKERS, slips: /pool: .* preflight fails/ },
    },
    {
        what: "delete-first replacements do not take turns",
        edits: [does("operations/delete/delete-before-replace", "replacementLimitFor", "return undefined;")],
        in: { ...WITH_WORKERS, slips: /pool: reinstalled$/, program: { maxUnavailable: 1 } },
    },
    {
        what: "an erasure overlooks local volumes",
        edits: [does("decide/workloads/volumes", "strandedVolumes", "return [];")],
        in: { protection: "strict" },
        seed: 553,
    },
    {
        what: "an erasure does not wait for evicted pods",
        edits: [does("decide/workloads/recovery", "findShortfall", "return undefined;")],
        in: { protection: "strict" },
        seed: 95,
    },
    {
        what: "an erasure cuts a grace period short",
        edits: [does("stages/node/grace-periods", "allowGracePeriods", 'return "";')],
        in: { protection: "standard" },
        seed: 716,
    },
    {
        what: "an erasure overlooks a DaemonSet that fails on the remaining nodes",
        edits: [does("decide/workloads/losses", "daemonSetLosses", "return [];")],
        in: { protection: "standard" },
        seed: 830,
    },
    {
        what: "a drain takes the next pod of a stuck operator",
        edits: [does("decide/workloads/losses", "nextPodLoss", "return undefined;")],
        in: { protection: "standard" },
        seed: 494,
    },
    {
        what: "a drain evicts a pod that an ordered set cannot recreate",
        edits: [does("decide/workloads/losses", "orderedSetLoss", "return undefined;")],
        in: { protection: "strict" },
        seed: 768,
    },
    {
        what: "the claim of a last replica is deleted",
        edits: [does("decide/workloads/replicas", "peerStatus", 'return "ready";')],
        in: { protection: "strict" },
        seed: 330,
    },
];
