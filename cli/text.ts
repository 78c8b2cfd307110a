/**
 * Formats the report of `pulumi-mke inspect` as plain text. The report uses these terms:
 * - A "plan" is the result of a dry run of a host's create, update or delete. A plan is "refused" if a safety check
 *   would stop the operation.
 * - A host's "owner" is the Pulumi resource that manages the host.
 * - A "scenario" is a numbered class of host states, defined by MKE's installer mkectl.
 * - A "verdict" classifies the host's state in etcd.
 * - A "ghost" is an etcd member without a running controller.
 */
import type { ClusterReport, MemberReport, Owner } from "../provider/inspect";
import { type DryRunResult, etcdDrift, HOST_CONDITIONS, type HostReport } from "../provider/inspect/host-report";
import { FIND_HELPER_STAGE, type Inspection } from "../provider/inspect/inspection";
import { clusterHeadline, describeFaultTolerance, unhealthyVotersAdvice } from "../provider/inspect/report";

/** Shared by the text and HTML reports. */
export const STATE_LABELS: Readonly<Record<HostReport["state"], string>> = {
    "as-described": "in sync",
    drift: "drift",
    refused: "refused",
    unknown: "unknown",
};

/**
 * Formats the cluster's problems, a table of the hosts, each host's findings, and the cluster's details. `steps` adds
 * every plan with its steps, and every Node.
 */
export function inspectionAsText(inspection: Inspection, { steps = false } = {}): string {
    const { hosts, clusters } = inspection;
    const rows = hosts.map((report) => [
        report.name,
        report.host,
        report.role,
        STATE_LABELS[report.state],
        describeCondition(report),
        formatOwner(report.owner),
    ]);
    const hasPlans = hosts.some((host) => listPlans(host).length > 0);
    const lines = [
        ...clusters.flatMap(formatHeadline),
        ...formatColumns([["NAME", "HOST", "ROLE", "STATE", "CONDITION", "OWNER"], ...rows]),
        ...hosts.filter((host) => !isCausedByClusterError(host, inspection)).flatMap((host) => formatHost(host, steps)),
    ];
    for (const cluster of clusters) {
        if ("error" in cluster) continue;
        const shownNodes = steps ? cluster.nodes : findNoteworthyNodes(cluster, hosts);
        lines.push("", ...formatCluster(cluster, shownNodes));
    }
    if (hasPlans && !steps) lines.push("", "Add --steps for the details of every create, update and delete.");
    return `${lines.join("\n")}\n`;
}

/** True if the host's inspection failed only because the cluster is unavailable, which is reported separately. */
export function isCausedByClusterError({ clusterUnavailable }: HostReport, { clusters }: Inspection): boolean {
    return clusterUnavailable === true && clusters.length > 0 && clusters.every((cluster) => "error" in cluster);
}

/** The report's opening lines: the cluster's error or its unhealthy etcd voters. Empty if there are none. */
function formatHeadline(cluster: Inspection["clusters"][number]): string[] {
    // An error starts with the name of the failed step. Omit the name if the step was the search for a usable
    // controller.
    if ("error" in cluster) return [`cluster: ${cluster.error.replace(`${FIND_HELPER_STAGE}: `, "")}`, ""];
    const voters = [...cluster.members, ...cluster.ghosts].filter(({ role }) => role !== "learner");
    const unhealthyAddresses = voters.filter(({ healthy }) => !healthy).map(({ addresses }) => addresses[0]);
    if (unhealthyAddresses.length === 0) return [];
    const counts = { voters: voters.length, healthy: voters.length - unhealthyAddresses.length };
    return [clusterHeadline(counts), unhealthyVotersAdvice(unhealthyAddresses), ""];
}

const SERVICE_LABELS: Readonly<Record<NonNullable<HostReport["service"]>, string>> = {
    running: "k0s started",
    stopped: "k0s stopped",
    "no-data": "no etcd database",
    blank: "no k0s service",
    unreachable: "unreachable",
};

export function describeCondition({ scenario, service }: HostReport): string {
    if (service !== undefined) return SERVICE_LABELS[service];
    return scenario === undefined ? "" : HOST_CONDITIONS[scenario.number].label;
}

export function formatOwner(owner: Owner | undefined): string {
    return owner === undefined ? "" : `${owner.resource} in ${owner.stack}`;
}

function formatHost(host: HostReport, withSteps: boolean): string[] {
    if (host.error !== undefined) return ["", host.name, ...indent([host.error])];
    const { drift = [], warnings = [] } = host;
    const plans = listPlans(host).filter(([name, plan]) => withSteps || needsAttention(host, name, plan));
    const findings = [
        ...drift.map((sentence) => `drift: ${sentence}`),
        ...warnings.map((warning) => `warning: ${warning}`),
        ...plans.flatMap(([name, plan]) => formatPlan(name, plan, withSteps)),
    ];
    if (findings.length === 0) return [];
    const facts = withSteps || host.state !== "as-described" ? [formatHostFacts(host)] : [];
    return [
        "",
        `${host.name}: ${describeCondition(host) || STATE_LABELS[host.state]}`,
        ...indent([...facts, ...findings]),
    ];
}

/**
 * Whether to print a plan even without `--steps`. These plans are printed:
 * - A delete that is refused.
 * - A delete with notes, unless the host has no owner and the delete would do nothing.
 * - For a host that is not in sync, the operation of the next `pulumi up`: update if the host has an owner, otherwise
 *   create.
 */
function needsAttention({ owner, state }: HostReport, operation: string, plan: DryRunResult): boolean {
    if (operation === "delete") {
        if ("refused" in plan) return true;
        const hasNothingToDelete = plan.does === "nothing" && owner === undefined;
        return plan.notes.length > 0 && !hasNothingToDelete;
    }
    const nextOperation = owner === undefined ? "create" : "update";
    return state !== "as-described" && operation === nextOperation;
}

function formatHostFacts({ host, nodeName, k0sVersion, memberId, verdict }: HostReport): string {
    const facts = [nodeName === undefined ? host : `node name ${nodeName}`];
    if (k0sVersion !== undefined) facts.push(`k0s ${k0sVersion}`);
    if (memberId !== undefined) facts.push(`etcd member ${memberId}`);
    return [facts.join(", "), ...etcdDrift(verdict === "VerdictClean" ? undefined : verdict)].join("; ");
}

export function listPlans(host: HostReport): [name: string, result: DryRunResult][] {
    const plans: [string, DryRunResult][] = [];
    for (const operation of ["create", "update", "delete"] as const) {
        const plan = host[operation];
        if (plan !== undefined) plans.push([operation, plan]);
    }
    return plans;
}

function formatPlan(name: string, result: DryRunResult, withSteps: boolean): string[] {
    if ("refused" in result) {
        const { refused, evidence, advice, topic } = result;
        if (name === "delete" && !withSteps)
            return [`${name}: refused, ${refused}${topic === undefined ? "" : ` (explain ${topic})`}`];
        const details = [...evidence];
        if (advice) details.push(advice);
        if (topic !== undefined) details.push(`Runbook: npx --no-install pulumi-mke explain ${topic}`);
        return [`${name}: refused, ${refused}`, ...indent(details)];
    }
    const { does, steps, notes } = result;
    const numberedSteps = withSteps ? steps.map((step, i) => `${i + 1}. ${step}`) : [];
    return [`${name}: ${does}`, ...indent([...notes, ...numberedSteps])];
}

type NodeReport = ClusterReport["nodes"][number];

/** Omits each Node that is Ready and schedulable, and whose host the report already shows as in sync. */
function findNoteworthyNodes({ nodes }: ClusterReport, hosts: readonly HostReport[]): NodeReport[] {
    const inSyncNodeNames = new Set(
        hosts.filter(({ state }) => state === "as-described").map(({ nodeName }) => nodeName),
    );
    return nodes.filter(({ name, ready, schedulable }) => !(ready && schedulable && inSyncNodeNames.has(name)));
}

function formatCluster(cluster: ClusterReport, shownNodes: readonly NodeReport[]): string[] {
    const { id, seenThrough, versions, members, ghosts, nodes, locks, operations, problems } = cluster;
    const nodesTitle = shownNodes.length < nodes.length ? `Nodes (${shownNodes.length} of ${nodes.length})` : "Nodes";
    return [
        `cluster ${id}, read from ${seenThrough}: k0s ${versions.k0s}, etcd ${versions.etcd}`,
        describeFaultTolerance(cluster),
        ...formatTable("etcd members", members, memberRow),
        ...formatTable("ghost members (in etcd, without a running controller)", ghosts, memberRow),
        ...formatTable(nodesTitle, shownNodes, nodeRow),
        ...formatTable("locks", locks, ({ name, owner, heldFor }) => [
            name,
            formatOwner(owner),
            `held for ${heldFor} s`,
        ]),
        ...formatTable("unfinished operations", operations, ({ kind, host, owner, running }) => [
            kind,
            host,
            formatOwner(owner),
            running ? "running" : "interrupted",
        ]),
        ...formatTable("problems", problems, (problem) => [problem]),
    ];
}

function memberRow({ id, name, addresses, role, healthy, k0sVersion }: MemberReport): string[] {
    return [id, name, addresses.join(", "), role, healthy ? "healthy" : "unhealthy", k0sVersion ?? ""];
}

function nodeRow({ name, addresses, ready, schedulable, owner }: NodeReport): string[] {
    return [
        name,
        addresses.join(", "),
        ready ? "Ready" : "NotReady",
        schedulable ? "" : "cordoned",
        formatOwner(owner),
    ];
}

/** An empty table is omitted, with its title. */
function formatTable<T>(title: string, items: readonly T[], row: (item: T) => readonly string[]): string[] {
    return items.length === 0 ? [] : [`${title}:`, ...indent(formatColumns(items.map(row)))];
}

/** An entry may have several lines, as a warning or advice does. */
function indent(entries: readonly string[]): string[] {
    return entries.flatMap((entry) => entry.split("\n")).map((line) => `    ${line}`);
}

export function formatColumns(rows: readonly (readonly string[])[]): string[] {
    const widths = (rows[0] ?? []).map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)));
    return rows.map((row) =>
        row
            .map((cell, i) => cell.padEnd(widths[i] ?? 0))
            .join("  ")
            .trimEnd(),
    );
}
