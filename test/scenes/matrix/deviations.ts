import type { DocumentCell } from "./document";
import type { Write } from "./writes";

/** Where this package does something else than the document's words say. deviations.md has the same table. */
export interface Deviation {
    /** Which cells, as the document counts: rows, or all of a kind. */
    readonly cells: string;
    readonly fits: (cell: DocumentCell) => boolean;
    /** What is done besides the words. */
    readonly what: string;
    readonly reason: string;
    readonly effect: Effect;
}

export type Effect =
    /** Writes that no word calls for. `always`: in each of the cells; else where there is something to write. */
    | { readonly adds: readonly Write[]; readonly always: boolean }
    /** A step of the words that becomes another. */
    | { readonly instead: Write; readonly does: Write }
    /** A step that comes before another, though the words have it after that. */
    | { readonly first: "drain"; readonly then: "wait-left" }
    /** What comes after this step in the words does not wait for it. */
    | { readonly unhurried: "delete-object" };

const acts = ({ words }: DocumentCell): boolean => !words.startsWith("report, fail");
const removes = (cell: DocumentCell): boolean => acts(cell) && cell.operation === "remove";
const adds = (cell: DocumentCell): boolean => acts(cell) && cell.operation === "add";
const removesController =
    (...rows: readonly string[]) =>
    (cell: DocumentCell): boolean =>
        removes(cell) && cell.kind === "controller" && (rows.length === 0 || rows.includes(cell.row));
const touchesMachine = (cell: DocumentCell): boolean => removes(cell) && !cell.words.includes("MKEConfig only");

export const DEVIATIONS: readonly Deviation[] = [
    {
        cells: "all that act",
        fits: acts,
        what: "acquires and releases locks",
        reason: "prevents concurrent changes",
        effect: { adds: ["lock"], always: true },
    },
    {
        cells: "all that act",
        fits: acts,
        what: "writes a host marker; removal deletes it",
        reason: "records ownership and unfinished operations",
        effect: { adds: ["mark"], always: true },
    },
    {
        cells: "add, all that act",
        fits: adds,
        what: "annotates the Node with its owner and a worker's API server",
        reason: "identifies unreachable hosts and dependent workers",
        effect: { adds: ["own"], always: true },
    },
    {
        cells: "add, 4",
        fits: (cell) => adds(cell) && /^4[a-f]?$/.test(cell.row),
        what: "moves the host's pod network to the new Node's pod CIDR",
        reason: "no pod could start with the old one",
        effect: { adds: ["pod-network"], always: true },
    },
    {
        cells: "remove, all that clean the host",
        fits: touchesMachine,
        what: "disables and stops k0s first",
        reason: "a running k0s blocks `k0s reset` and recreates its directories",
        effect: { adds: ["stop"], always: true },
    },
    {
        cells: "remove, all that clean the host",
        fits: touchesMachine,
        what: "cleans directories after `k0s reset`",
        reason: "configuration, keys and service files would remain",
        effect: { adds: ["folders"], always: true },
    },
    {
        cells: "remove a worker, 2, 3",
        fits: (cell) => removes(cell) && cell.kind === "worker" && ["2", "3"].includes(cell.row),
        what: "labels the cordoned Node as excluded from load balancers",
        reason: "a cordon does not stop a Service's load balancer from using it",
        effect: { adds: ["exclude"], always: true },
    },
    {
        cells: "remove a controller, all that act",
        fits: removesController(),
        what: "deletes its ControlNode and Lease",
        reason: "autopilot and k0s would still count the controller",
        effect: { adds: ["delete-control-node", "delete-lease"], always: true },
    },
    {
        cells: "remove a controller, 0c",
        fits: removesController("0c"),
        what: "resets the host",
        reason: "leftovers would block a later join",
        effect: { adds: ["reset"], always: true },
    },
    {
        cells: "remove a controller, 1a, 1b, 1d, 1e",
        fits: removesController("1a", "1b", "1d", "1e"),
        what: "cleans directories without `k0s reset`",
        reason: "the binary is missing",
        effect: { instead: "reset", does: "folders" },
    },
    {
        cells: "remove a controller, 0d, 1d, 2b, 3b, 4b, 6b, 7b, 10b",
        fits: removesController("0d", "1d", "2b", "3b", "4b", "6b", "7b", "10b"),
        what: "first annotates the EtcdMember and moves etcd leadership",
        reason: "allows resuming and avoids a write outage",
        effect: { adds: ["note-leave", "move-leader"], always: false },
    },
    {
        cells: "remove a controller, 0d, 1d, 2b, 3b, 4b, 6b, 7b, 10b",
        fits: removesController("0d", "1d", "2b", "3b", "4b", "6b", "7b", "10b"),
        what: "resets the host while waiting to delete the EtcdMember",
        reason: "k0s lags etcd by up to 10 s",
        effect: { unhurried: "delete-object" },
    },
    {
        cells: "remove a controller, 2c, 3c",
        fits: removesController("2c", "3c"),
        what: "drains before waiting for the leave",
        reason: "leaving stops the kubelet",
        effect: { first: "drain", then: "wait-left" },
    },
    {
        cells: "remove a controller, 0e, 1e, 2c, 3c, 4c, 6c, 6d, 7c, 7d, 10c, 10d",
        fits: removesController("0e", "1e", "2c", "3c", "4c", "6c", "6d", "7c", "7d", "10c", "10d"),
        what: "deletes the EtcdMember once marked as left",
        reason: "it would block reusing the name",
        effect: { adds: ["delete-object"], always: true },
    },
    {
        cells: "remove a controller, 0e, 1e, 6b, 6c, 6d, 6e",
        fits: removesController("0e", "1e", "6b", "6c", "6d", "6e"),
        what: "deletes the Node",
        reason: "a NotReady Node blocks later operations",
        effect: { adds: ["delete-node"], always: true },
    },
    {
        cells: "remove, 0, 1, 10",
        fits: (cell) => removes(cell) && /^(0|1|10)[a-f]?$/.test(cell.row),
        what: "deletes a manually reset host's Node once heartbeats stop",
        reason: "a NotReady Node blocks later operations",
        effect: { adds: ["delete-node"], always: false },
    },
    {
        cells: "remove a controller, all that act",
        fits: removesController(),
        what: "records the removal on the kube-system namespace",
        reason: "the last controller's inputs may still list it",
        effect: { adds: ["note-removed"], always: false },
    },
    {
        cells: "all that act, on MKE",
        fits: acts,
        what: "updates MkeConfig; rebalances MKE workloads after membership changes",
        reason: "mirrors MKE's procedure for adding nodes",
        effect: { adds: ["mke-config", "spread"], always: false },
    },
];

/** What of the table holds for a cell. */
export function deviationsOf(cell: DocumentCell): readonly Effect[] {
    return DEVIATIONS.filter(({ fits }) => fits(cell)).map(({ effect }) => effect);
}
