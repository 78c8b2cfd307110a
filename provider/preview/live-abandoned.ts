/** Names and checks, in a live preview, the removal of the joins that a killed run has abandoned (safety.md 41). */
import { bestEffort } from "../basics/best-effort";
import { identifyJoin, warnOfUnstoredJoin } from "../decide/inventory/abandoned-joins";
import type { UnstoredJoin } from "../decide/inventory/unstored-joins";
import type { NodeInputs } from "../model/inputs";
import { reportObstacles } from "../operations/inventory/abandoned-joins";
import { borrowInputs } from "../operations/inventory/borrowed-inputs";
import { announceDroppedCreates } from "../operations/inventory/dropped-creates";
import { readStoredNodes } from "../operations/inventory/lists";
import { deadNodeContextOf, isDeclaredUnderOtherAddress } from "../operations/inventory/remove-abandoned";
import { listKnownJoins, readUnstoredJoins, type UnstoredJoins } from "../operations/inventory/unstored-joins";
import { gatherSharedFacts } from "../operations/reconcile/facts";
import { observe } from "../operations/reconcile/loop";
import { newNode } from "../operations/reconcile/session";
import { stackLog } from "../operations/reconcile/stored-outputs";
import type { Run } from "../run/run";
import { describeRemoval } from "./effects";
import { withClusterFacts } from "./live-cluster";
import { withPreviewTimeouts } from "./live-inputs";
import { checkRemoval, removalSubject } from "./live-removal";
import type { LivePreviewContext } from "./live-report";

/** The change whose operation would remove the joins first. */
export interface NextChange {
    readonly inputs: NodeInputs;
    /** Undefined for a new node. */
    readonly clusterId: string | undefined;
    readonly changesVoters: boolean;
}

/** By the hosts in `cluster.controllers`. */
const searchesByHosts = (): Map<string, Promise<UnstoredJoins | undefined>> => new Map();

export async function previewAbandonedJoins(context: LivePreviewContext, change: NextChange): Promise<void> {
    const { run, earlierSteps } = context;
    const joins = await findJoins(run, change);
    if (joins === undefined) {
        await announceDroppedCreates(run, change.inputs.owner);
        return;
    }
    reportObstacles(joins, change.inputs, change.changesVoters);
    const { abandoned, undecided } = joins.selectUndeclared();
    // Its resource's `host` is not known until `pulumi up`, which usually means a new machine.
    const awaitsHost = ({ kind, owner }: UnstoredJoin): boolean =>
        run.program.intentOf({ role: kind, owner }) !== undefined;
    for (const join of [...abandoned, ...undecided].filter(({ obstacle }) => obstacle === undefined)) {
        const isCertain = abandoned.includes(join);
        if (!isCertain && !awaitsHost(join))
            earlierSteps.add({ clusterId: joins.clusterId, unpredictedResource: join.nodeName });
        else if (joins.isFirst("preview", join))
            await previewRemoval(context, { joins, join, isCertain }, change.inputs);
    }
}

async function findJoins(run: Run, { inputs, clusterId: storedId }: NextChange): Promise<UnstoredJoins | undefined> {
    const hosts = inputs.cluster.controllers.map(({ host }) => host);
    const clusterId = storedId ?? run.controllers.findClusterId(hosts);
    const known = (await listKnownJoins(run)).find((joins) => joins.clusterId === clusterId);
    if (known !== undefined) return known;
    const stored = await readStoredNodes(run, inputs.owner);
    if ("unreadable" in stored || stored.nodes.length + stored.pendingCreates.length === 0) return undefined;
    // The `diff` of a stored node has tried, through the stored controllers. A killed run may have replaced those.
    if (storedId !== undefined && stored.pendingCreates.length === 0) return undefined;
    const searches = run.memoryOf(searchesByHosts);
    const search = (): Promise<UnstoredJoins> =>
        withClusterFacts(run, inputs, ({ helperController }, { kube }) =>
            readUnstoredJoins(run, { ...helperController, owner: inputs.owner }, kube, { mayRunBesideUpdate: true }),
        );
    return searches.getOrInsertComputed(hosts.join(), () => bestEffort(search()));
}

async function previewRemoval(
    context: LivePreviewContext,
    { joins, join, isCertain }: { joins: UnstoredJoins; join: UnstoredJoin; isCertain: boolean },
    via: NodeInputs,
): Promise<void> {
    const { run, earlierSteps, report } = context;
    const { clusterId } = joins;
    const inputs = withPreviewTimeouts(borrowInputs(run, join, via));
    if (await isDeclaredUnderOtherAddress(run, joins, join, inputs)) return;
    const removal = `will be ${describeRemoval(inputs.role)}`;
    const outcome = isCertain
        ? `is not in the program, and ${removal}`
        : `${removal}, unless its resource gets that address again`;
    stackLog(via.owner, join.nodeName).warn(warnOfUnstoredJoin(join, outcome));
    const subject = removalSubject(join.host);
    const hasSuccessor = run.program.nodes().some(({ kind, progress }) => kind === join.kind && progress !== "joined");
    try {
        const node = await observe(newNode(run, inputs, { clusterId, nodeName: join.nodeName }), async (session) =>
            identifyJoin(join, await gatherSharedFacts(session)),
        );
        const isChecked = await checkRemoval(context, {
            ...{ inputs, clusterId, state: undefined, drain: inputs.drain, component: undefined },
            ...{ runsLast: false, isTentative: true, hasCertainLosses: isCertain, hasExactSettings: isCertain },
            deadNodeContextOf: (facts) => deadNodeContextOf(run, facts),
            // A removal that lacks room is tried again after the run's joins.
            handover: { kind: hasSuccessor ? "replacement" : "shrink", isStillDeclared: false, isAbandoned: true },
        });
        if (!isChecked) report.info(`${join.host} is not reset, and leaves the cluster only if it is proven dead`);
        earlierSteps.add({ clusterId, removedNode: node });
    } catch (error) {
        report.addError(subject, inputs, error);
    }
}
