/** A short notation for the Pulumi program of a scene, and its translation into the SDK's classes. */
import type { CustomResource, Resource } from "@pulumi/pulumi";
import {
    MkeControllerNode,
    MkeControlPlane,
    type MkeControlPlaneArgs,
    MkeJoinToken,
    type MkeJoinTokenArgs,
    MkeWorkerNode,
    MkeWorkerPool,
    type MkeWorkerPoolArgs,
} from "pulumi-mke";
import type { Simulation } from "../sim";
import { type Phase, register, type Registrations } from "./sdk-program";
import { connectionVia } from "./setup";
import type { Stack } from "./stack";

export type SharedInputs = Partial<Omit<MkeControlPlaneArgs & MkeWorkerPoolArgs, "hosts" | "cluster">>;

/**
 * A control plane `cp` and its worker pools. Hosts are listed by name, such as `"c1 c2"`. A host's position gives its
 * key in the `hosts` input (`n1`, `n2`, …), and `-` leaves a key unused.
 */
export interface SceneProgram {
    /**
     * Declares a plain resource for each host in place of the components, with no `dependsOn`, and with
     * `cluster.controllers` from `cp`. A resource has its host's name; `"c3=c4"` is the resource c3 on the host c4.
     * With `"by position"`, a resource is named as in a component, so another host in its position changes its `host`.
     */
    readonly plain?: boolean | "by position";
    /** The hosts of the control plane. */
    readonly cp: string;
    /** The hosts of each worker pool, by the pool's name. */
    readonly pools?: Readonly<Record<string, string>>;
    /** The inputs of every component. */
    readonly all?: SharedInputs;
    /** The inputs of the control plane. */
    readonly plane?: Partial<MkeControlPlaneArgs>;
    /** The inputs of each worker pool, by the pool's name. */
    readonly args?: Readonly<Record<string, Partial<MkeWorkerPoolArgs>>>;
    /** The inputs of single hosts, by the host's name. */
    readonly per?: Readonly<Record<string, SharedInputs>>;
    /** The inputs of a join token with the name `token`. Default: the program has none. */
    readonly token?: Partial<MkeJoinTokenArgs> | undefined;
    /** Declares the nodes in place of the components. `hosts` has the addresses of `cp` and of each pool. */
    readonly declare?: (shared: SharedInputs, hosts: (component: string) => Record<string, string>) => Resource[];
}

/** Returns the names of the hosts in a list. */
export function namesIn(hosts: string): string[] {
    return hosts.match(/\w+(?![\w=])/g) ?? [];
}

/** Returns each host in a list, with its key in a component and its name as a plain resource. */
function entriesIn(hosts: string): { readonly host: string; readonly key: string; readonly name: string }[] {
    return hosts
        .split(" ")
        .flatMap((word, index) =>
            namesIn(word).map((host) => ({ host, key: `n${index + 1}`, name: word.replace(/=.*/, "") })),
        );
}

export function workersOf({ pools = {} }: SceneProgram): string[] {
    return Object.values(pools).flatMap(namesIn);
}

export function hostsOf(program: SceneProgram): string[] {
    return [...namesIn(program.cp), ...workersOf(program)];
}

export function registerProgram(
    sim: Simulation,
    stack: Stack,
    program: SceneProgram,
    phase?: Phase,
): Promise<Registrations> {
    const declare = (): Resource[] => {
        const { cp, pools, all, plain } = program;
        const shared = { connection: connectionVia(sim, stack.bastion), ...all };
        const addressesOf = (name: string) =>
            hostsInput(sim, program, { ...pools, cp }[name] ?? "") as Record<string, string>;
        if (program.declare) return program.declare(shared, addressesOf);
        return (plain ? declarePlainNodes : declareComponents)(sim, program, shared);
    };
    return register(stack.name, declare, undefined, phase);
}

function hostsInput(sim: Simulation, { per }: SceneProgram, hosts: string): Record<string, string | { host: string }> {
    const entryOf = (name: string): string | { host: string } => {
        const host = sim.getHost(name).address;
        return per?.[name] ? { host, ...per[name] } : host;
    };
    return Object.fromEntries(entriesIn(hosts).map(({ key, host }) => [key, entryOf(host)]));
}

function declareComponents(sim: Simulation, program: SceneProgram, shared: SharedInputs): Resource[] {
    const { cp, pools = {}, plane, args, token } = program;
    const controlPlane = new MkeControlPlane("cp", { ...shared, hosts: hostsInput(sim, program, cp), ...plane });
    const { cluster } = controlPlane;
    const workerPools = Object.entries(pools).map(
        ([name, hosts]) =>
            new MkeWorkerPool(name, { ...shared, cluster, hosts: hostsInput(sim, program, hosts), ...args?.[name] }),
    );
    const resources = [controlPlane, ...workerPools].flatMap(({ nodes }) => Object.values<CustomResource>(nodes));
    return token === undefined ? resources : [...resources, new MkeJoinToken("token", { cluster, ...token })];
}

function declarePlainNodes(sim: Simulation, program: SceneProgram, shared: SharedInputs): Resource[] {
    const { cp, pools = {}, plain, plane, args, per, token } = program;
    const resourcesOf = (group: string, hosts: string) =>
        entriesIn(hosts).map(({ host, key, name }) => ({ host, name: plain === true ? name : `${group}-${key}` }));
    const controllers = namesIn(cp).map((name) => sim.getHost(name).address);
    const cluster = { controllers, ...plane?.cluster };
    const argsOf = <Inputs>(host: string, inputs: Inputs) => ({
        ...shared,
        ...inputs,
        cluster,
        host: sim.getHost(host).address,
        ...per?.[host],
    });
    return [
        ...resourcesOf("cp", cp).map(({ name, host }) => new MkeControllerNode(name, argsOf(host, plane))),
        ...Object.entries(pools).flatMap(([pool, hosts]) =>
            resourcesOf(pool, hosts).map(({ name, host }) => new MkeWorkerNode(name, argsOf(host, args?.[pool]))),
        ),
        ...(token === undefined ? [] : [new MkeJoinToken("token", { ...shared, cluster, ...token })]),
    ];
}
