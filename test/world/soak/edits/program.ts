/** A Pulumi program as plain data, so that the soak can edit it and the invariants can read it without the SDK. */
import type { Resource } from "@pulumi/pulumi";
import { MkeControllerNode, MkeControlPlane, MkeWorkerNode, MkeWorkerPool } from "pulumi-mke";
import { omitUndefined } from "../../../../provider/basics/omit-undefined";
import type { RawObject } from "../../../../provider/model/raw-object";
import { isControllerName, isWorkerName } from "../../engine/queries";
import type { SimConnection } from "../../sim/simulation";
import type { Cluster } from "../cluster";

export const KINDS = ["controlPlane", "pool"] as const;
export type ComponentKind = (typeof KINDS)[number];

/** The initial Pulumi names. They also prefix node names, and the titles by which planted faults select mistakes. */
export const COMPONENT_NAMES: Readonly<Record<ComponentKind, string>> = { controlPlane: "plane", pool: "pool" };

export interface ComponentSpec {
    readonly name: string;
    /** If false, the component does not receive the keys in `hosts`, and names its resources by address. */
    readonly namesResourcesByKey: boolean;
    readonly hosts: readonly { readonly key: string; readonly machine: string }[];
    /** Changing one of these inputs replaces every node on its own machine, delete-first. `namePrefix` sets each `nodeName`. */
    readonly installation: { readonly triggers?: string[]; readonly dataDir?: string; readonly namePrefix?: string };
    /** Any other inputs of the component. */
    readonly inputs?: RawObject;
    readonly strategy?: "in-place";
    /** Requires more disk than any machine has, so that no host can join. */
    readonly failsPreflight?: boolean;
    /** JavaScript mistakes: `hosts` is a Promise, or each entry has `host: undefined`. */
    readonly mistake?: "promise" | "undefined host";
}

export interface ProgramSpec {
    readonly controlPlane: ComponentSpec;
    readonly pool: ComponentSpec;
    /** The inputs that both components have. */
    readonly shared: RawObject;
    readonly onDestroy?: "fail" | "reset";
    readonly minControllers?: number | undefined;
    readonly maxUnavailable?: number | undefined;
    /** Declares each node as a resource of its own, without the components. */
    readonly withoutComponents?: boolean;
    /** Precedes the names of the components, which have aliases for their former names. */
    readonly aliasPrefix?: string;
    /** Both components are deleted from the program. The provider cannot distinguish this from `pulumi destroy`. */
    readonly isDeleted?: boolean;
}

/** A host that the program lists. */
export interface HostEntry {
    readonly kind: ComponentKind;
    readonly component: ComponentSpec;
    /** Identifies the node's resource across programs. */
    readonly resource: string;
    readonly machine: string;
}

export function entriesOf(program: ProgramSpec): HostEntry[] {
    if (program.isDeleted === true) return [];
    return KINDS.flatMap((kind) => {
        const component = program[kind];
        return component.hosts.map(({ key, machine }) => {
            const resource = `${component.name}-${component.namesResourcesByKey ? key : machine}`;
            return { kind, component, resource, machine };
        });
    });
}

/** Returns the machines of one component, or of both. */
export function machinesOf(program: ProgramSpec, kind?: ComponentKind): string[] {
    const entries = entriesOf(program).filter((entry) => kind === undefined || entry.kind === kind);
    return entries.map(({ machine }) => machine);
}

/** Returns a component that lists the cluster's running nodes of this kind. */
export function initialComponent(
    cluster: Cluster,
    kind: ComponentKind,
    { namesResourcesByKey = true } = {},
): ComponentSpec {
    const machines = cluster.running.filter(kind === "controlPlane" ? isControllerName : isWorkerName);
    const hosts = machines.map((machine, index) => ({ key: `n${index + 1}`, machine }));
    return { name: COMPONENT_NAMES[kind], namesResourcesByKey, hosts, installation: { triggers: ["first"] } };
}

export function editComponent(program: ProgramSpec, kind: ComponentKind, change: Partial<ComponentSpec>): ProgramSpec {
    return { ...program, [kind]: { ...program[kind], ...change } };
}

export function withInputs(program: ProgramSpec, kind: ComponentKind, inputs: RawObject): ProgramSpec {
    return editComponent(program, kind, { inputs: { ...program[kind].inputs, ...inputs } });
}

/** Gives the key of each of these machines to a new machine. Without `takeSpare`, the entries are deleted instead. */
export function replaceHosts(
    program: ProgramSpec,
    kind: ComponentKind,
    machines: readonly string[],
    takeSpare?: (kind: ComponentKind) => string,
): ProgramSpec {
    const hosts = program[kind].hosts.flatMap(({ key, machine }) => {
        if (!machines.includes(machine)) return { key, machine };
        return takeSpare === undefined ? [] : { key, machine: takeSpare(kind) };
    });
    return editComponent(program, kind, { hosts });
}

export function describeProgram(program: ProgramSpec): string {
    if (program.isDeleted === true) return "no components";
    const { controlPlane, pool, shared, ...settings } = program;
    const components = [controlPlane, pool].map(({ name, namesResourcesByKey, hosts, installation, ...rest }) => {
        const listed = hosts.map(({ key, machine }) => (namesResourcesByKey ? `${key}:${machine}` : machine));
        return `${name} [${listed.join(" ")}] ${JSON.stringify({ ...installation, ...rest })}`;
    });
    return [...components, JSON.stringify({ ...shared, ...settings })].join(", ");
}

/** Runs the program through the SDK classes and yields its nodes. */
export function* declare(program: ProgramSpec, cluster: Cluster, connection: SimConnection): Generator<Resource> {
    if (program.isDeleted === true) return;
    const { onDestroy, minControllers, maxUnavailable, aliasPrefix = "" } = program;
    const shared = { connection, ...cluster.nodeInputs, ...program.shared };
    if (program.withoutComponents === true) {
        const controllers = machinesOf(program, "controlPlane").map(cluster.hostOf);
        for (const { kind, resource, machine } of entriesOf(program)) {
            const args = { ...shared, cluster: { controllers, connection }, host: cluster.hostOf(machine) };
            yield kind === "pool"
                ? new MkeWorkerNode(resource, args)
                : new MkeControllerNode(resource, { ...args, ...cluster.controllerInputs });
        }
        return;
    }
    const controlPlane = new MkeControlPlane(aliasPrefix + program.controlPlane.name, {
        ...shared,
        ...cluster.controllerInputs,
        ...argsOf(program.controlPlane, cluster),
        ...omitUndefined({ onDestroy }),
        ...(minControllers !== undefined && { cluster: { minControllers } }),
    });
    yield* Object.values(controlPlane.nodes);
    const pool = new MkeWorkerPool(aliasPrefix + program.pool.name, {
        ...shared,
        ...argsOf(program.pool, cluster),
        cluster: controlPlane.cluster,
        ...omitUndefined({ maxUnavailable }),
    });
    yield* Object.values(pool.nodes);
}

function argsOf(component: ComponentSpec, { hostOf }: Cluster) {
    const { namesResourcesByKey, installation, strategy, failsPreflight, mistake, inputs } = component;
    const { namePrefix, ...installationInputs } = installation;
    const entries = component.hosts.map(({ key, machine }) => {
        const host = mistake === "undefined host" ? (undefined as never) : hostOf(machine);
        const nodeName = namePrefix !== undefined && { nodeName: `${namePrefix}-${key}` };
        return [namesResourcesByKey ? key : hostOf(machine), { host, ...nodeName }] as const;
    });
    // A record whose keys are the addresses names its resources as a list does, and can carry per-host inputs.
    const isRecord = namesResourcesByKey || namePrefix !== undefined;
    const hosts = isRecord ? Object.fromEntries(entries) : entries.map(([, { host }]) => host);
    return {
        ...installationInputs,
        ...inputs,
        ...omitUndefined({ strategy }),
        ...(failsPreflight === true && { preflight: { minDiskMiB: 10 ** 7 } }),
        hosts: mistake === "promise" ? (Promise.resolve(hosts) as never) : hosts,
    };
}
