import type { ClusterReport } from "../provider/inspect";
import type { DryRunResult, HostReport, HostState } from "../provider/inspect/host-report";
import type { Inspection } from "../provider/inspect/inspection";
import { describeFaultTolerance } from "../provider/inspect/report";
import { type Markup, markup, renderInlineCode } from "./markup";
import { renderMemberDiagram } from "./member-diagram";
import { describeCondition, isCausedByClusterError, listPlans, formatOwner, STATE_LABELS } from "./text";

/** A self-contained page that can be sent, printed or read on a phone. */
export function inspectionAsHtml(inspection: Inspection): string {
    const { clusters } = inspection;
    const hosts = inspection.hosts
        .map((host) =>
            isCausedByClusterError(host, inspection) ? { ...host, error: "The cluster is unavailable." } : host,
        )
        .sort((a, b) => STATE_SORT_ORDER[a.state] - STATE_SORT_ORDER[b.state]);
    return markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Cluster inspection</title>
<style>${STYLE}</style>
</head>
<body>
<main>
<h1>Cluster inspection</h1>
${clusters.map((cluster) => ("error" in cluster ? markup`<pre class="wrong">${cluster.error}</pre>` : renderCluster(cluster)))}
<h2>Hosts</h2>
<nav>${hosts.map(({ name, state }, i) => markup`<a href="#host-${i}">${name} ${renderState(state)}</a> `)}</nav>
${hosts.map(renderHost)}
</main>
</body>
</html>
`.html;
}

/** Hosts that need attention come first, which matters most on a small screen. */
const STATE_SORT_ORDER: Readonly<Record<HostState, number>> = { refused: 0, unknown: 0, drift: 1, "as-described": 2 };

function renderCluster(cluster: ClusterReport): Markup {
    const { id, seenThrough, versions, ghosts, problems, nodes, canLoseController } = cluster;
    return markup`<section class="cluster">
<figure>${renderMemberDiagram(cluster)}<figcaption>etcd members: healthy voters and quorum</figcaption></figure>
<div>
<p>Cluster <code>${id}</code>, read from ${seenThrough}: k0s ${versions.k0s}, etcd ${versions.etcd}.</p>
<p class="${canLoseController ? "" : "wrong"}"><strong>Fault tolerance:</strong> ${describeFaultTolerance(cluster)}.</p>
${renderList(
    "Ghost members (in etcd, without a running controller)",
    ghosts.map(({ name, id: memberId, addresses }) => `${name} ${memberId} at ${addresses.join(", ")}`),
)}
${renderList("Problems that block adding or removing controllers", problems)}
${renderList(
    "Nodes",
    nodes.map(
        ({ name, ready, schedulable }) => `${name}: ${ready ? "Ready" : "NotReady"}${schedulable ? "" : ", cordoned"}`,
    ),
)}
</div>
</section>`;
}

function renderHost(host: HostReport, index: number): Markup {
    const { name, host: address, role, state, error, owner, k0sVersion, drift = [], warnings = [] } = host;
    const facts = [address, role, k0sVersion, owner && formatOwner(owner)].filter((fact) => fact !== undefined);
    return markup`<article id="host-${index}">
<h3>${name} ${renderState(state)}</h3>
<p>${facts.join(" · ")}<br>${describeCondition(host)}</p>
${error === undefined ? [] : [markup`<pre class="wrong">${error}</pre>`]}
${renderList("Drift", drift)}${renderList("Warnings", warnings)}
<div class="plans">${listPlans(host).map(([operation, plan]) => renderPlan(operation, plan))}</div>
</article>`;
}

function renderState(state: HostState): Markup {
    return markup`<span class="state ${state}">${STATE_LABELS[state]}</span>`;
}

function renderPlan(operation: string, plan: DryRunResult): Markup {
    if ("refused" in plan) {
        const { refused, evidence, advice = "", topic } = plan;
        const runbookHint = topic === undefined ? "" : `See \`npx --no-install pulumi-mke explain ${topic}\`.`;
        return markup`<section><h4>${operation}: refused</h4><p>${renderInlineCode(refused)}</p>${renderList("", evidence)}<p>${renderInlineCode(`${advice}\n${runbookHint}`.trim())}</p></section>`;
    }
    const { does, steps, notes } = plan;
    const stepItems = steps.map((step) => markup`<li>${step}</li>`);
    return markup`<section><h4>${operation}: ${does}</h4>${renderList("", notes)}<ol>${stepItems}</ol></section>`;
}

/** An empty list is omitted, with its title. */
function renderList(title: string, items: readonly string[]): Markup {
    if (items.length === 0) return markup``;
    const heading = title === "" ? markup`` : markup`<p class="title">${title}</p>`;
    return markup`${heading}<ul>${items.map((item) => markup`<li>${renderInlineCode(item)}</li>`)}</ul>`;
}

const STYLE = markup`
:root { color-scheme: light dark; --line: #8888; --fine: #1a7f37; --drift: #9a6700; --wrong: #cf222e; }
@media screen and (prefers-color-scheme: dark) { :root { --fine: #3fb950; --drift: #d29922; --wrong: #f85149; } }
body { font: 16px/1.5 system-ui, sans-serif; margin: 0; overflow-wrap: anywhere; }
main { max-width: 70rem; margin: auto; padding: 1rem; }
h1, h3, h4, ul, ol, p { margin: .4rem 0; }
nav a { display: inline-block; margin: .2rem 1rem .2rem 0; color: inherit; text-decoration: none; }
ul, ol { padding-left: 1.4rem; }
.title { font-weight: 600; }
pre, li, .plans p { white-space: pre-wrap; }
.wrong { color: var(--wrong); }
article { border: 1px solid var(--line); border-radius: .5rem; padding: .6rem 1rem; margin: 1rem 0; }
.cluster, .plans { display: grid; gap: 1rem; grid-template-columns: repeat(auto-fit, minmax(min(100%, 16rem), 1fr)); }
.state { border: 1px solid; border-radius: 1rem; padding: 0 .6rem; font-size: .85rem; font-weight: 400; }
.as-described { color: var(--fine); }
.drift { color: var(--drift); }
.refused, .unknown { color: var(--wrong); }
figure { margin: 0; text-align: center; }
svg { width: 100%; max-width: 22rem; }
svg text { fill: currentColor; text-anchor: middle; font-size: 11px; }
svg .name { font-size: 13px; font-weight: 600; }
svg line { stroke: var(--line); }
svg circle { fill: Canvas; stroke: var(--fine); stroke-width: 2; }
svg .middle { stroke: var(--line); }
svg .ill circle { stroke: var(--drift); }
svg .ghost circle { stroke: var(--wrong); stroke-dasharray: 6 5; }
@media print { :root { color-scheme: light; } body { font-size: 10pt; } article, figure { break-inside: avoid; } }
`;
