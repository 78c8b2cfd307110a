import type { Scenario } from "./matrix-steps";

/**
 * How users read each scenario of node-matrix.md: a label for tables, and a clause for messages. mkectl's own titles
 * are too long for either, and call a stopped service "installation corrupted".
 */
export const HOST_CONDITIONS: Readonly<Record<Scenario, { readonly label: string; readonly clause: string }>> = {
    0: { label: "blank host with a k0s binary", clause: "the host has a k0s binary, but no k0s service or data" },
    1: { label: "blank host", clause: "k0s is not installed on the host" },
    2: { label: "running", clause: "k0s runs on the host" },
    3: { label: "running, Node NotReady", clause: "k0s runs on the host, but its Node is NotReady" },
    4: { label: "running, no Node", clause: "k0s runs on the host, but its Node is not registered" },
    5: { label: "running in another cluster", clause: "the host runs k0s in another cluster" },
    6: { label: "k0s stopped or unresponsive", clause: "k0s is installed, but stopped or unresponsive" },
    7: {
        label: "k0s stopped or unresponsive, no Node",
        clause: "k0s is installed, but stopped or unresponsive, and has no Node",
    },
    8: {
        label: "k0s of another cluster, stopped or unresponsive",
        clause: "the host has the k0s of another cluster, which is stopped or unresponsive",
    },
    9: {
        label: "k0s service or data without a readable CA",
        clause: "the host has a k0s service or k0s data, but no readable CA that identifies its cluster",
    },
    10: {
        label: "k0s uninstalled, this cluster's CA remains",
        clause: "k0s was uninstalled, but this cluster's CA remains on the host",
    },
};
