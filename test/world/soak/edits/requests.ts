/** The catalogue of program changes that `--mode operator` requests. */
import type { SceneProgram } from "../../engine/scene-program";
import type { ChangeKind } from "../workloads/intent";

/** The initial hosts of the control plane and of the pool `blue`, in the notation of `SceneProgram`. */
export type Layout = Pick<SceneProgram, "cp"> & { readonly pools: { readonly blue: string } };

export interface ChangeRequest {
    readonly title: string;
    readonly kind: ChangeKind;
    /** The request needs three controllers. */
    readonly changesControllers?: true;
    /** A change that an earlier run applies. */
    readonly prepare?: (start: Layout) => Partial<SceneProgram>;
    readonly change: (start: Layout) => Partial<SceneProgram>;
}

/** Returns the hosts that replace these hosts. Their numbers are higher by 3: w4 replaces w1, and c5 replaces c2. */
export function successorsOf(hosts: string): string {
    return hosts.replace(/\d/g, (digit) => String(Number(digit) + 3));
}

/** A successor is in the zone of its predecessor. */
export function zoneOf(name: string): string {
    return `zone-${Number(name.slice(1)) % 3}`;
}

/** Returns a change that edits the host list of the pool `blue`. */
function editBlue(editHosts: (hosts: string) => string): ChangeRequest["change"] {
    return ({ pools }) => ({ pools: { blue: editHosts(pools.blue) } });
}

const switchToGreen: ChangeRequest["change"] = ({ pools }) => ({ pools: { green: successorsOf(pools.blue) } });

const UNUSED_KEY = "-";
const REBOOT = { maintenance: { id: "1", reboot: "always" } } as const;

export const REQUESTS: readonly ChangeRequest[] = [
    { title: "replace one worker", kind: "replacement", change: editBlue((hosts) => hosts.replace("w1", "w4")) },
    { title: "replace all workers", kind: "replacement", change: editBlue(successorsOf) },
    { title: "replace the pool", kind: "replacement", change: switchToGreen },
    {
        title: "replace the pool in two runs",
        kind: "shrink",
        prepare: ({ pools }) => ({ pools: { ...pools, green: successorsOf(pools.blue) } }),
        change: switchToGreen,
    },
    {
        title: "replace all workers in two runs",
        kind: "shrink",
        prepare: editBlue((hosts) => `${hosts} ${successorsOf(hosts)}`),
        change: editBlue((hosts) => `${hosts.replace(/\w+/g, UNUSED_KEY)} ${successorsOf(hosts)}`),
    },
    { title: "rebuild the workers", kind: "rebuild", change: () => ({ args: { blue: { dataDir: "/srv/k0s" } } }) },
    { title: "shrink the pool", kind: "shrink", change: editBlue((hosts) => hosts.replace("w1", UNUSED_KEY)) },
    { title: "reboot the workers", kind: "reboot", change: () => ({ args: { blue: REBOOT } }) },
    {
        title: "replace one controller",
        kind: "replacement",
        changesControllers: true,
        change: () => ({ cp: "c1 c2 c6" }),
    },
    {
        title: "replace all controllers",
        kind: "replacement",
        changesControllers: true,
        change: ({ cp }) => ({ cp: successorsOf(cp) }),
    },
    { title: "shrink the control plane", kind: "shrink", changesControllers: true, change: () => ({ cp: "c1 c2" }) },
    { title: "reboot the controllers", kind: "reboot", changesControllers: true, change: () => ({ plane: REBOOT }) },
];
