import { documentPath } from "../provider/basics/documents";
import type { ClusterReport, MemberReport, Owner } from "../provider/inspect";
import type { DryRunResult, HostReport } from "../provider/inspect/host-report";
import { FINDING_HELPER, type Inspection } from "../provider/inspect/inspection";
import { describeScenario } from "./scenarios";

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
    const rows = hosts.map((one) => [
        one.name,
        one.host,
        one.role,
        STATE_LABELS[one.state],
        conditionOf(one),
        ownerOf(one),
    ]);
    const hasPlans = hosts.some((host) => operationsOf(host).length > 0);
    return [
        ...clusters.flatMap(headline),
        ...columns([["NAME", "HOST", "ROLE", "STATE", "CONDITION", "OWNER"], ...rows]),
        ...hosts.filter((host) => !isExplainedByCluster(host, inspection)).flatMap((host) => formatHost(host, steps)),
        ...clusters.flatMap((one) => ("error" in one ? [] : ["", ...formatCluster(one, steps ? [] : hosts)])),
        ...(hasPlans && !steps ? ["", "Add --steps for the details of every create, update and delete."] : []),
        "",
    ].join("\n");
}

/** True if the host's inspection failed only because the cluster is unavailable, which is reported separately. */
export function isExplainedByCluster({ clusterUnavailable }: HostReport, { clusters }: Inspection): boolean {
    return clusterUnavailable === true && clusters.length > 0 && clusters.every((cluster) => "error" in cluster);
}

/** The report's opening lines: the cluster's error or its unhealthy etcd voters. Empty if there are none. */
function headline(cluster: Inspection["clusters"][number]): string[] {
    if ("error" in cluster) return [`cluster: ${cluster.error.replace(`${FINDING_HELPER}: `, "")}`, ""];
    const voters = [...cluster.members, ...cluster.ghosts].filter(({ role }) => role !== "learner");
    const unhealthy = voters.filter(({ healthy }) => !healthy).map(({ addresses }) => addresses[0]);
    if (unhealthy.length === 0) return [];
    return [
        `cluster: serving, with ${voters.length - unhealthy.length} of ${voters.length} etcd voters healthy; ${faultTolerance(cluster)}`,
        `Recover or replace ${unhealthy.join(", ")}: ${documentPath("guides/dead-machines.md")}`,
        "",
    ];
}

export function conditionOf({ scenario }: HostReport): string {
    return scenario === undefined ? "" : describeScenario(scenario.number);
}

function ownerOf({ owner }: HostReport): string {
    return owner === undefined ? "" : formatOwner(owner);
}

export function formatOwner({ stack, resource }: Owner): string {
    return `${resource} in ${stack}`;
}

function formatHost(host: HostReport, withSteps: boolean): string[] {
    if (host.error !== undefined) return ["", host.name, ...indented(host.error.split("\n"))];
    const { drift = [], warnings = [] } = host;
    const plans = operationsOf(host).filter(([name, plan]) => withSteps || needsAttention(host, name, plan));
    const findings = [
        ...drift.map((sentence) => `drift: ${sentence}`),
        ...warnings.map((warning) => `warning: ${warning}`),
        ...plans.flatMap(([name, plan]) => formatPlan(name, plan, withSteps)),
    ];
    if (findings.length === 0) return [];
    const facts = withSteps || host.state !== "as-described" ? [factsOf(host)] : [];
    return ["", `${host.name}: ${conditionOf(host) || STATE_LABELS[host.state]}`, ...indented([...facts, ...findings])];
}

/**
 * Whether to print a plan even without `--steps`. A delete is printed if it is refused or has notes, except for a no-op
 * on an unowned host. The operation that the next `pulumi up` would run is printed unless the host is in sync.
 */
function needsAttention({ owner, state }: HostReport, operation: string, plan: DryRunResult): boolean {
    if (operation === "delete")
        return "refused" in plan || (plan.notes.length > 0 && (plan.does !== "nothing" || owner !== undefined));
    return state !== "as-described" && operation === (owner === undefined ? "create" : "update");
}

function factsOf({ host, nodeName, k0sVersion, memberId, verdict }: HostReport): string {
    return [
        nodeName === undefined ? host : `node name ${nodeName}`,
        ...(k0sVersion === undefined ? [] : [`k0s ${k0sVersion}`]),
        ...(memberId === undefined ? [] : [`etcd member ${memberId}`]),
        ...(verdict === undefined ? [] : [verdict]),
    ].join(", ");
}

/**
 * The host's dry-run results for create, update and delete. A refusal may quote the title that mkectl (MKE's installer)
 * gives to the host's state, or "scenario". That title is replaced with the one from `describeScenario`.
 */
export function operationsOf({
    create,
    update,
    delete: remove,
    scenario,
}: HostReport): [name: string, result: DryRunResult][] {
    const all = [["create", create] as const, ["update", update] as const, ["delete", remove] as const];
    const plain = (plan: DryRunResult): DryRunResult =>
        "refused" in plan && scenario !== undefined
            ? {
                  ...plan,
                  refused: plan.refused.replace(`(${scenario.title})`, `(${describeScenario(scenario.number)})`),
              }
            : plan;
    return all.flatMap(([name, result]) => (result === undefined ? [] : [[name, plain(result)]]));
}

function formatPlan(name: string, result: DryRunResult, withSteps: boolean): string[] {
    if ("refused" in result) {
        const { refused, evidence, advice, topic } = result;
        if (name === "delete" && !withSteps)
            return [`${name}: refused, ${refused}${topic === undefined ? "" : ` (explain ${topic})`}`];
        const runbook = topic === undefined ? [] : [`Runbook: npx --no-install pulumi-mke explain ${topic}`];
        return [`${name}: refused, ${refused}`, ...indented([...evidence, ...(advice ? [advice] : []), ...runbook])];
    }
    const { does, steps, notes } = result;
    const numbered = withSteps ? steps.map((step, i) => `${i + 1}. ${step}`) : [];
    return [`${name}: ${does}`, ...indented([...notes, ...numbered])];
}

/** Omits the Ready, schedulable Nodes of `listed` hosts that are in sync. */
function formatCluster(cluster: ClusterReport, listed: readonly HostReport[]): string[] {
    const { id, seenThrough, versions, members, ghosts, nodes, locks, operations, problems } = cluster;
    const inSync = new Set(listed.filter(({ state }) => state === "as-described").map(({ nodeName }) => nodeName));
    const shown = nodes.filter(({ name, ready, schedulable }) => !(ready && schedulable && inSync.has(name)));
    return [
        `cluster ${id}, read from ${seenThrough}: k0s ${versions.k0s}, etcd ${versions.etcd}`,
        faultTolerance(cluster),
        ...table("etcd members", members, memberRow),
        ...table("ghost members (in etcd, without a running controller)", ghosts, memberRow),
        ...table(
            shown.length < nodes.length ? `Nodes (${shown.length} of ${nodes.length})` : "Nodes",
            shown,
            ({ name, addresses, ready, schedulable, owner }) => [
                ...[name, addresses.join(", "), ready ? "Ready" : "NotReady", schedulable ? "" : "cordoned"],
                owner === undefined ? "" : formatOwner(owner),
            ],
        ),
        ...table("locks", locks, ({ name, owner, heldFor }) => [name, formatOwner(owner), `held for ${heldFor} s`]),
        ...table("unfinished operations", operations, ({ kind, host, owner, running }) => [
            ...[kind, host, formatOwner(owner), running ? "running" : "interrupted"],
        ]),
        ...table("problems", problems, (problem) => [problem]),
    ];
}

export function faultTolerance({ canLoseController }: ClusterReport): string {
    return `etcd ${canLoseController ? "keeps" : "loses"} quorum if one healthy controller fails`;
}

function memberRow({ id, name, addresses, role, healthy, k0sVersion }: MemberReport): string[] {
    return [id, name, addresses.join(", "), role, healthy ? "healthy" : "unhealthy", k0sVersion ?? ""];
}

/** An empty table is omitted, with its title. */
function table<T>(title: string, items: readonly T[], row: (item: T) => readonly string[]): string[] {
    return items.length === 0 ? [] : [`${title}:`, ...indented(columns(items.map(row)))];
}

function indented(lines: readonly string[]): string[] {
    return lines.map((line) => `    ${line}`);
}

export function columns(rows: readonly (readonly string[])[]): string[] {
    const widths = (rows[0] ?? []).map((_, i) => Math.max(...rows.map((row) => row[i]?.length ?? 0)));
    return rows.map((row) =>
        row
            .map((cell, i) => cell.padEnd(widths[i] ?? 0))
            .join("  ")
            .trimEnd(),
    );
}
