/** Reads, once per run and cluster, the joins that Pulumi never stored, and remembers what the run has done about them. */
import { cacheUnlessRejected } from "../../basics/best-effort";
import type { Kube } from "../../adapters/kube";
import type { Deadline } from "../../basics/deadline";
import { readEnvList } from "../../basics/env-list";
import { Queue } from "../../basics/queue";
import {
    describeStrayVoter,
    selectUndeclaredJoins,
    type UndeclaredJoins,
} from "../../decide/inventory/abandoned-joins";
import { listUndeleted } from "../../decide/inventory/batches";
import { takeInventory } from "../../decide/inventory/inventory";
import type { StoredNode, StoredNodes } from "../../decide/inventory/stored-nodes";
import {
    findStrayVoters,
    findUnstoredJoins,
    mayHaveUnstoredJoins,
    type Running,
    type UnstoredJoin,
} from "../../decide/inventory/unstored-joins";
import { LOCK_NAMESPACE, LOCK_SELECTOR } from "../../lock/leases";
import { listLockTraces } from "../../lock/read-locks";
import { isAnyHolderRunning, selectRecentLocks } from "../../lock/running-update";
import type { NodeInputs } from "../../model/inputs";
import { REMOVE_UNREACHABLE_ENV } from "../../model/program/intent";
import type { UnreadableState } from "../../model/program/stack-state";
import type { Run } from "../../run/run";
import { readPulumiCommand } from "../reconcile/pulumi-command";
import { stackLog } from "../reconcile/stored-outputs";
import { declaredOf, readStoredNodes } from "./lists";

export interface RemovalFailure {
    readonly error: unknown;
    /** The inputs of the node whose operation tried the removal. */
    readonly via: NodeInputs;
}

export class UnstoredJoins {
    /** The run's operations remove the abandoned joins in turn, so that each is removed once. */
    readonly removals = new Queue(1);
    /** A removal has failed, and is tried again once the run's other operations have ended. */
    failure: RemovalFailure | undefined;
    /** When the run stops waiting for the program to declare a node after all. */
    programDeadline: Deadline | undefined;
    private readonly marks = new Set<string>();

    constructor(
        private readonly run: Run,
        readonly clusterId: string,
        readonly storedNodes: readonly StoredNode[],
        /** Those that this run has not removed. */
        public all: readonly UnstoredJoin[],
        /** The tokens of the stored nodes that await their deletion. Empty while another update is running. */
        readonly undeleted: ReadonlySet<string>,
    ) {}

    /** The result changes as the run sees more of the program. */
    selectUndeclared(): UndeclaredJoins {
        if (this.all.length === 0) return { abandoned: [], undecided: [] };
        const declared = declaredOf(this.run);
        const inventory = takeInventory(declared, this.storedNodes);
        return selectUndeclaredJoins(this.all, { declared, inventory, command: readPulumiCommand() });
    }

    /** The undecided joins whose resource is in none of the manifests so far. */
    selectMissing(): UnstoredJoin[] {
        const { program } = this.run;
        const isMissing = ({ kind, owner }: UnstoredJoin): boolean =>
            program.batchCount > 0 && program.resourceOf({ role: kind, owner }) === undefined;
        return this.selectUndeclared().undecided.filter(isMissing);
    }

    forget(join: UnstoredJoin): void {
        this.all = this.all.filter((other) => keyOf(other) !== keyOf(join));
    }

    /** True only for the first call with this join and step, which several nodes may come across. */
    isFirst(step: "update" | "preview" | "warning" | "missing", join: UnstoredJoin): boolean {
        const { size } = this.marks;
        return this.marks.add(`${step} ${keyOf(join)}`).size > size;
    }
}

function keyOf({ owner, host }: UnstoredJoin): string {
    return `${owner} ${host}`;
}

interface Subject {
    /** Any resource of the stack. */
    readonly owner: string;
    readonly clusterId: string;
}

const joinsByCluster = (): Map<string, Promise<UnstoredJoins>> => new Map();

/**
 * `source` is the cluster, or what the caller has just read from it. A read that fails is not remembered. A preview may
 * run beside an update, whose joins are not abandoned. Also warns of the voters that nothing accounts for.
 */
export function readUnstoredJoins(
    run: Run,
    subject: Subject,
    source: Kube | Running,
    { mayRunBesideUpdate = false } = {},
): Promise<UnstoredJoins> {
    const { owner, clusterId } = subject;
    const byCluster = run.memoryOf(joinsByCluster);
    const read = async (): Promise<UnstoredJoins> => {
        const stored = await readStoredNodes(run, owner);
        const running = "locks" in source ? source : await readRunning(source, stored, mayRunBesideUpdate && owner);
        const goneHosts = readEnvList(REMOVE_UNREACHABLE_ENV);
        const joins = running && findUnstoredJoins(running, stored, { stackOwner: owner, clusterId }, goneHosts);
        const strays = running && "nodes" in stored ? findStrayVoters(running, stored.nodes, owner) : [];
        for (const voter of strays.filter((one) => joins?.some((join) => keyOf(join) === keyOf(one)) !== true))
            if (takeInventory(declaredOf(run), []).standingOfJoin(voter) !== "declared")
                stackLog(owner, voter.nodeName).warn(describeStrayVoter(voter));
        const nodes = "nodes" in stored ? stored.nodes : [];
        const undeleted = running === undefined ? [] : listUndeleted(nodes).flatMap(({ token }) => token ?? []);
        return new UnstoredJoins(run, clusterId, nodes, joins ?? [], new Set(undeleted));
    };
    return cacheUnlessRejected(byCluster, clusterId, read);
}

/** Undefined if an update of `watchedOwner`'s stack is running. */
async function readRunning(
    kube: Kube,
    stored: StoredNodes | UnreadableState,
    watchedOwner: string | false,
): Promise<Running | undefined> {
    const leases = await kube.leases(LOCK_NAMESPACE, LOCK_SELECTOR);
    const locks = leases.flatMap(listLockTraces);
    const mayHaveJoins = mayHaveUnstoredJoins(locks, stored);
    const looksUnfinished = mayHaveJoins || ("nodes" in stored && listUndeleted(stored.nodes).length > 0);
    if (
        looksUnfinished &&
        watchedOwner !== false &&
        (await isAnyHolderRunning(kube, selectRecentLocks(leases, watchedOwner, kube.now())))
    )
        return undefined;
    return { locks, nodes: mayHaveJoins ? await kube.nodes() : [], etcdMembers: await kube.etcdMembers() };
}

/** What this run has already read, of any cluster. */
export async function listKnownJoins(run: Run): Promise<UnstoredJoins[]> {
    const results = await Promise.allSettled(run.memoryOf(joinsByCluster).values());
    return results.flatMap((result) => (result.status === "fulfilled" ? result.value : []));
}
