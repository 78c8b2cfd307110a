/**
 * Short descriptions of the host states ("scenarios") that mkectl, MKE's installer, identifies by number. mkectl's own
 * titles are too long for a table, and call a stopped service "installation corrupted".
 */
const SUMMARIES: Readonly<Record<number, string>> = {
    0: "blank host with a k0s binary",
    1: "blank host",
    2: "running",
    3: "running, Node NotReady",
    4: "running, no Node",
    5: "running in another cluster",
    6: "k0s stopped or unresponsive",
    7: "k0s stopped or unresponsive, no Node",
    8: "k0s of another cluster, stopped or unresponsive",
    9: "k0s service or data without a readable CA",
    10: "k0s uninstalled, this cluster's CA remains",
};

/** The condition of a host in a scenario of docs/node-matrix.md. */
export function describeScenario(scenario: number): string {
    return SUMMARIES[scenario] ?? `scenario ${scenario}`;
}
