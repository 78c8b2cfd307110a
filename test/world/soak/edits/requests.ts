/** The catalogue of program changes that `--mode operator` requests. */
import type { SceneProgram } from "../../engine/scene-program";
import type { ChangeKind } from "../workloads/intent";

/** The initial hosts of the control plane and of the pool `blue`. In a list of hosts, `-` leaves a key unused. */
export type Layout = Pick<SceneProgram, "cp"> & { readonly pools: { readonly blue: string } };

export interface Request {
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

const REBOOT = { maintenance: { id: "1", reboot: "always" } } as const;

export const REQUESTS: readonly Request[] = [
    {
        title: "replace one worker",
        kind: "replacement",
        change: ({ pools }) => ({ pools: { blue: pools.blue.replace("w1", "w4") } }),
    },
    {
        title: "replace all workers",
        kind: "replacement",
        change: ({ pools }) => ({ pools: { blue: successorsOf(pools.blue) } }),
    },
    {
        title: "replace the pool",
        kind: "replacement",
        change: ({ pools }) => ({ pools: { green: successorsOf(pools.blue) } }),
    },
    {
        title: "replace the pool in two runs",
        kind: "shrink",
        prepare: ({ pools }) => ({ pools: { ...pools, green: successorsOf(pools.blue) } }),
        change: ({ pools }) => ({ pools: { green: successorsOf(pools.blue) } }),
    },
    {
        title: "replace all workers in two runs",
        kind: "shrink",
        prepare: ({ pools: { blue } }) => ({ pools: { blue: `${blue} ${successorsOf(blue)}` } }),
        change: ({ pools: { blue } }) => ({ pools: { blue: `${blue.replace(/\w+/g, "-")} ${successorsOf(blue)}` } }),
    },
    { title: "rebuild the workers", kind: "rebuild", change: () => ({ args: { blue: { dataDir: "/srv/k0s" } } }) },
    {
        title: "shrink the pool",
        kind: "shrink",
        change: ({ pools }) => ({ pools: { blue: pools.blue.replace("w1", "-") } }),
    },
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
