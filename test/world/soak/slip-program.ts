import type { Resource } from "@pulumi/pulumi";
import { MkeControlPlane, MkeWorkerPool } from "pulumi-mke";
import type { Cluster } from "./cluster";

export const KINDS = ["plane", "pool"] as const;
export type Kind = (typeof KINDS)[number];

/** One component as the program's text has it. */
export interface ComponentText {
    readonly name: string;
    /** Whether `hosts` is a record. A list ignores the keys. */
    readonly isKeyed: boolean;
    readonly hosts: readonly (readonly [key: string, machine: string])[];
    /** Changing one of these replaces every node on its own machine, delete-first. `namePrefix` sets each `nodeName`. */
    readonly installation: { readonly triggers?: string[]; readonly dataDir?: string; readonly namePrefix?: string };
    /** Changing them restarts k0s. */
    readonly installFlags?: string[];
    readonly strategy?: "in-place";
    /** Requires more disk than any machine has, so that no host can join. */
    readonly failsPreflight?: boolean;
    /** JavaScript mistakes: `hosts` is a Promise, or each entry has `host: undefined`. */
    readonly mistake?: "promise" | "undefined host";
}

/** A user's program as data, so that the invariants can read it without the SDK. */
export interface ProgramText {
    readonly plane: ComponentText;
    readonly pool: ComponentText;
    readonly onDestroy: "fail" | "reset";
    readonly minControllers: number | undefined;
    readonly maxUnavailable: number | undefined;
    /** Both components are deleted from the program. The provider cannot distinguish this from `pulumi destroy`. */
    readonly isDeleted?: boolean;
}

/** A host that the program lists. */
export interface Entry {
    readonly kind: Kind;
    readonly component: ComponentText;
    /** Identifies the node's resource across programs. */
    readonly resource: string;
    readonly machine: string;
}

export function entriesOf(text: ProgramText): Entry[] {
    if (text.isDeleted === true) return [];
    return KINDS.flatMap((kind) => {
        const component = text[kind];
        return component.hosts.map(([key, machine]) => {
            const resource = `${component.name}-${component.isKeyed ? key : machine}`;
            return { kind, component, resource, machine };
        });
    });
}

export function describeProgram(text: ProgramText): string {
    if (text.isDeleted === true) return "no components";
    const { plane, pool, ...settings } = text;
    const components = [plane, pool].map(({ name, isKeyed, hosts, installation, ...rest }) => {
        const listed = hosts.map(([key, machine]) => (isKeyed ? `${key}:${machine}` : machine));
        return `${name} [${listed.join(" ")}] ${JSON.stringify({ ...installation, ...rest })}`;
    });
    return [...components, JSON.stringify(settings)].join(", ");
}

/** Runs the program through the SDK classes and yields its nodes. */
export function* declare(text: ProgramText, cluster: Cluster): Generator<Resource> {
    if (text.isDeleted === true) return;
    const { onDestroy, minControllers, maxUnavailable } = text;
    const plane = new MkeControlPlane(text.plane.name, {
        ...cluster.ofController,
        ...argsOf(text.plane, cluster),
        onDestroy,
        ...(minControllers !== undefined && { cluster: { minControllers } }),
    });
    yield* Object.values(plane.nodes);
    const pool = new MkeWorkerPool(text.pool.name, {
        ...argsOf(text.pool, cluster),
        cluster: plane.cluster,
        ...(maxUnavailable !== undefined && { maxUnavailable }),
    });
    yield* Object.values(pool.nodes);
}

function argsOf(component: ComponentText, { sim, ofNode, hostOf }: Cluster) {
    const { isKeyed, installation, strategy, failsPreflight, mistake, installFlags } = component;
    const { namePrefix, ...shared } = installation;
    const entries = component.hosts.map(([key, machine]) => {
        const host = mistake === "undefined host" ? (undefined as never) : hostOf(machine);
        const nodeName = namePrefix !== undefined && { nodeName: `${namePrefix}-${key}` };
        return [isKeyed ? key : hostOf(machine), { host, ...nodeName }] as const;
    });
    // A record whose keys are the addresses names its resources as a list does, and can carry per-host inputs.
    const isRecord = isKeyed || namePrefix !== undefined;
    const hosts = isRecord ? Object.fromEntries(entries) : entries.map(([, { host }]) => host);
    return {
        connection: sim.connectionArgs("c1"),
        drain: { timeout: 30, onFailure: "fail" as const },
        timeouts: { connect: 20 },
        ...ofNode,
        ...shared,
        ...(installFlags !== undefined && { installFlags }),
        ...(strategy !== undefined && { strategy }),
        ...(failsPreflight === true && { preflight: { minDiskMiB: 10 ** 7 } }),
        hosts: mistake === "promise" ? (Promise.resolve(hosts) as never) : hosts,
    };
}
