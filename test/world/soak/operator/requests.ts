/** The clusters, applications and program changes that the operator soak draws from. */
import { type AppOptions, HOSTNAME } from "../../sim";
import type { SceneProgram } from "../scene-program";

export type Layout = Pick<SceneProgram, "cp"> & { readonly pools: { readonly blue: string } };

export interface Request {
    readonly title: string;
    /** It needs three controllers. */
    readonly changesControllers?: true;
    readonly change: (start: Layout) => Partial<SceneProgram>;
}

/** w4 replaces w1, and c5 replaces c2. */
export function successorsOf(hosts: string): string {
    return hosts.replace(/\d/g, (digit) => String(Number(digit) + 3));
}

/** A successor is in the zone of its predecessor. */
export function zoneOf(name: string): string {
    return `zone-${Number(name.slice(1)) % 3}`;
}

const REBOOT = { maintenance: { id: "1", reboot: "always" } } as const;

export const REQUESTS: readonly Request[] = [
    { title: "replace one worker", change: ({ pools }) => ({ pools: { blue: pools.blue.replace("w1", "w4") } }) },
    { title: "replace all workers", change: ({ pools }) => ({ pools: { blue: successorsOf(pools.blue) } }) },
    { title: "replace the pool", change: ({ pools }) => ({ pools: { green: successorsOf(pools.blue) } }) },
    { title: "shrink the pool", change: ({ pools }) => ({ pools: { blue: pools.blue.replace("w1", "-") } }) },
    { title: "reboot the workers", change: () => ({ args: { blue: REBOOT } }) },
    { title: "replace one controller", changesControllers: true, change: () => ({ cp: "c1 c2 c6" }) },
    { title: "replace all controllers", changesControllers: true, change: ({ cp }) => ({ cp: successorsOf(cp) }) },
    { title: "shrink the control plane", changesControllers: true, change: () => ({ cp: "c1 c2" }) },
    { title: "reboot the controllers", changesControllers: true, change: () => ({ plane: REBOOT }) },
];

/** Keeps applications off the autoscaler's Nodes, whose termination is not the provider's doing. */
export const MANAGED = { tier: "managed" };

/** Every cluster runs the first two. */
export function applicationsFor(workers: number): AppOptions[] {
    const budget = { maxUnavailable: 1 };
    const onWorkers: AppOptions[] = [
        { name: "web", replicas: 2, startSeconds: 30, antiAffinity: true },
        { name: "queue", kind: "StatefulSet", replicas: workers, volume: "zonal", startSeconds: 15 },
        { name: "api", replicas: 3, cpu: 0.5, startSeconds: 10, budget },
        { name: "spread", replicas: 2 * workers, spread: HOSTNAME },
        { name: "postgres", kind: "StatefulSet", volume: "local" },
        { name: "storage", replicas: workers, volume: "hostPath", antiAffinity: true, budget },
        { name: "logs", kind: "DaemonSet", startSeconds: 20 },
    ];
    const nodeSelector = { "node-role.kubernetes.io/control-plane": "true" };
    return [
        ...onWorkers.map((app) => ({ ...app, nodeSelector: MANAGED })),
        { name: "dashboard", nodeSelector, tolerates: Object.keys(nodeSelector) },
    ];
}
