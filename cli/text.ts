import { documentPath } from "../provider/basics/documents";
import type { ClusterReport, MemberReport, Owner } from "../provider/inspect";
import type { Foresight, HostReport } from "../provider/inspect/host-report";
import { FINDING_HELPER, type Inspection } from "../provider/inspect/inspection";

/** In words, for both the text and the page. */
export const STATE_WORDS: Readonly<Record<HostReport["state"], string>> = {
    "as-described": "in sync",
    drift: "drift",
    refused: "refused",
    unknown: "unknown",
};

/** What is wrong with the cluster, if anything; then a table of the hosts, the plans for each, and the cluster's details. */
export function inspectionAsText(inspection: Inspection): string {
    const { hosts, clusters } = inspection;
    const rows = hosts.map((one) => [one.name, one.host, one.role, STATE_WORDS[one.state], rowOf(one), ownerOf(one)]);
    return [
        ...clusters.flatMap(headline),
        ...columns([["NAME", "HOST", "ROLE", "STATE", "SCENARIO", "OWNER"], ...rows]),
        ...hosts.filter((host) => !isExplainedByCluster(host, inspection)).flatMap(hostInWords),
        ...clusters.flatMap((one) => ("error" in one ? [] : ["", ...clusterInWords(one)])),
        "",
    ].join("\n");
}

/** The host's error only repeats that of its cluster. */
export function isExplainedByCluster({ clusterUnavailable }: HostReport, { clusters }: Inspection): boolean {
    return clusterUnavailable === true && clusters.length > 0 && clusters.every((cluster) => "error" in cluster);
}

/** Empty while all voters are healthy. */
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

/** `2 VerdictHealthy`. */
function rowOf({ scenario, verdict }: HostReport): string {
    return [scenario?.number, verdict].filter((word) => word !== undefined).join(" ");
}

function ownerOf({ owner }: HostReport): string {
    return owner === undefined ? "" : ownerInWords(owner);
}

export function ownerInWords({ stack, resource }: Owner): string {
    return `${resource} in ${stack}`;
}

function hostInWords(host: HostReport): string[] {
    if (host.error !== undefined) return ["", host.name, ...indented(host.error.split("\n"))];
    const { scenario, nodeName, k0sVersion, memberId, drift = [], warnings = [] } = host;
    const facts = [
        // A blank host is called so, and is no Node yet.
        nodeName === undefined ? host.host : `node name ${nodeName}`,
        ...(k0sVersion === undefined ? [] : [`k0s ${k0sVersion}`]),
        ...(memberId === undefined ? [] : [`etcd member ${memberId}`]),
    ];
    return [
        "",
        `${host.name}: ${scenario?.title ?? STATE_WORDS[host.state]}`,
        ...indented([facts.join(", "), ...drift.map((sentence) => `drift: ${sentence}`)]),
        ...indented(warnings.map((warning) => `warning: ${warning}`)),
        ...operationsOf(host).flatMap(([name, foresight]) => indented(foresightInWords(name, foresight))),
    ];
}

/** What could be done to it, in the order of a life. */
export function operationsOf({ create, update, delete: remove }: HostReport): [name: string, foresight: Foresight][] {
    const all = [["create", create] as const, ["update", update] as const, ["delete", remove] as const];
    return all.flatMap(([name, foresight]) => (foresight === undefined ? [] : [[name, foresight]]));
}

function foresightInWords(name: string, foresight: Foresight): string[] {
    if ("refused" in foresight) {
        const { refused, evidence, advice, topic } = foresight;
        const runbook = topic === undefined ? [] : [`Runbook: npx --no-install pulumi-mke explain ${topic}`];
        return [`${name}: refused, ${refused}`, ...indented([...evidence, ...(advice ? [advice] : []), ...runbook])];
    }
    const { does, steps, notes } = foresight;
    const numbered = steps.map((step, i) => `${i + 1}. ${step}`);
    return [`${name}: ${does}`, ...indented([...notes, ...numbered])];
}

function clusterInWords(cluster: ClusterReport): string[] {
    const { id, seenThrough, versions, members, ghosts, nodes, locks, operations, problems } = cluster;
    return [
        `cluster ${id}, read from ${seenThrough}: k0s ${versions.k0s}, etcd ${versions.etcd}`,
        faultTolerance(cluster),
        ...table("etcd members", members, memberRow),
        ...table("ghost members (in etcd, without a running controller)", ghosts, memberRow),
        ...table("Nodes", nodes, ({ name, addresses, ready, schedulable, owner }) => [
            ...[name, addresses.join(", "), ready ? "Ready" : "NotReady", schedulable ? "" : "cordoned"],
            owner === undefined ? "" : ownerInWords(owner),
        ]),
        ...table("locks", locks, ({ name, owner, heldFor }) => [name, ownerInWords(owner), `held for ${heldFor} s`]),
        ...table("unfinished operations", operations, ({ kind, host, owner, running }) => [
            ...[kind, host, ownerInWords(owner), running ? "running" : "interrupted"],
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

/** Nothing where there is none. */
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
