/**
 * Says where the cluster stands after a join or a removal. It reads nothing, so it cannot delay an error. Its facts may
 * therefore be old, and it states their age.
 */
import { isFailure } from "../basics/errors";
import { formatMessage } from "../basics/message";
import { withNextStep } from "../basics/next-step";
import { formatCount, shortList } from "../basics/text";
import { clusterHeadline } from "../decide/etcd/headline";
import { countVoters } from "../decide/plans/plan-common";
import { nodeKindOf } from "../model/inputs";
import type { EtcdReading } from "../model/membership/etcd-reading";
import type { RawObject } from "../model/raw-object";
import { isFirstInRun } from "../run/once";
import type { Run } from "../run/run";
import { InitFailure } from "../state/outputs";

const HOSTS_SHOWN = 10;

/** The summary for a node whose call has succeeded. Undefined unless the call has joined or removed it. */
export function summaryAfterChange(run: Run, node: RawObject): string | undefined {
    const clusterId = run.clusterIdOf(node);
    const isNews = run.clusterOf(clusterId).changes.unreported.delete(String(node["host"]));
    return isNews && nodeKindOf(node["role"]) === "controller" ? summarize(run, clusterId) : undefined;
}

/** Appends the summary to the error of a join or a removal. An update counts only if it has begun to rebuild its node. */
export function withSummary(error: unknown, run: Run, node: RawObject, isUpdate: boolean): unknown {
    const clusterId = run.clusterIdOf(node);
    const cause = error instanceof InitFailure ? error.cause : error;
    if (!isFailure(cause) || cause.details.followsFailure === true) return error;
    if (isUpdate && !run.clusterOf(clusterId).changes.unreported.has(String(node["host"]))) return error;
    const summary = summarize(run, clusterId);
    // Ctrl-C fails every node that waits.
    if (summary === undefined || (cause.kind === "cancelled" && !isFirstInRun(run, "summary", clusterId))) return error;
    const extended = withNextStep(cause).withAddedAdvice({ effect: summary });
    // Pulumi prints the `reasons` of an error that carries state, instead of its message.
    const texts = { message: extended.message, reasons: [extended.message] };
    if (error instanceof InitFailure) return Object.assign(error, texts);
    return "reasons" in cause ? Object.assign(extended, texts) : extended;
}

function summarize(run: Run, clusterId: string | undefined): string | undefined {
    const { changes, isDestroyed } = run.clusterOf(clusterId);
    const { etcd, joined, erased, removed } = changes;
    const hostsByLabel = {
        "joined in this run": [...joined],
        "erased in this run": [...erased],
        "removed in this run, without a reset": [...removed.difference(erased)],
        "still to leave": listLeavingHosts(run, clusterId).filter((host) => !changes.finished.has(host)),
    };
    const evidence = Object.entries(hostsByLabel).flatMap(([label, hosts]) => {
        const sorted = hosts.sort((one, other) => one.localeCompare(other, "en", { numeric: true }));
        return hosts.length === 0 ? [] : `${label}: ${shortList(sorted, HOSTS_SHOWN)}`;
    });
    if (isDestroyed || etcd === undefined || (etcd.members === undefined && evidence.length === 0)) return undefined;
    return formatMessage({ what: describeEtcd(etcd), evidence });
}

function describeEtcd({ members, startedAt }: EtcdReading): string {
    if (members === undefined) return "cluster: unknown, because the latest attempt to read it has failed";
    const subject = `cluster, ${Math.max(Math.round((performance.now() - startedAt) / 1000), 1)} s earlier`;
    const counts = countVoters({ members });
    const learners = members.length - counts.voters;
    const headline = members.some(({ health }) => health === "unknown")
        ? `${subject}: ${formatCount(counts.voters, "etcd voter")}, whose health was not checked then`
        : clusterHeadline(counts, subject);
    return learners === 0 ? headline : `${headline}; it also has ${formatCount(learners, "learner")}`;
}

/** Empty without a program: `destroy` reveals its deletes one by one, and a part of them would pass for all. */
function listLeavingHosts(run: Run, clusterId: string | undefined): string[] {
    const { program } = run;
    if (program.batchCount === 0) return [];
    const replaced = program.replacements
        .listConfirmed()
        .flatMap(({ old }) => (old.clusterId === clusterId && old.lifecycle?.retainOnDelete !== true ? old : []));
    const deleted = [...replaced, ...program.deletedNodesOf(clusterId)].filter(
        // A host that the program lists as another resource stays (safety.md 30).
        (node) => program.nodeIndex().match(nodeKindOf(node.role), node).otherResources.length === 0,
    );
    // The state hides a secret `host`, so its node seemed to depart even if another resource lists it.
    const declared = new Set(program.nodes().map(({ host }) => host));
    const departing = [...run.clusterOf(clusterId).changes.departing].filter((host) => !declared.has(host));
    return [...new Set([...departing, ...deleted.map(({ host }) => host)])];
}
