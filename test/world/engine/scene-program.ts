/** A short notation for the Pulumi program of a scene, and its translation into the SDK's components. */
import type { CustomResource, Resource } from "@pulumi/pulumi";
import {
    MkeControlPlane,
    type MkeControlPlaneArgs,
    MkeJoinToken,
    type MkeJoinTokenArgs,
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

export function namesIn(hosts: string): string[] {
    return hosts.match(/\w+/g) ?? [];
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
    const { cp, pools = {}, all, plane, args, per, token } = program;
    const entryOf = (name: string): string | { host: string } => {
        const host = sim.getHost(name).address;
        return per?.[name] ? { host, ...per[name] } : host;
    };
    const hostsInput = (hosts: string) => {
        const keyOf = (name: string): string => `n${hosts.split(" ").indexOf(name) + 1}`;
        return Object.fromEntries(namesIn(hosts).map((name) => [keyOf(name), entryOf(name)]));
    };
    const declare = (): Resource[] => {
        const shared = { connection: connectionVia(sim, stack.bastion), ...all };
        const addressesOf = (name: string) => hostsInput({ ...pools, cp }[name] ?? "") as Record<string, string>;
        if (program.declare) return program.declare(shared, addressesOf);
        const controlPlane = new MkeControlPlane("cp", { ...shared, hosts: hostsInput(cp), ...plane });
        const { cluster } = controlPlane;
        const workerPools = Object.entries(pools).map(
            ([name, hosts]) =>
                new MkeWorkerPool(name, { ...shared, cluster, hosts: hostsInput(hosts), ...args?.[name] }),
        );
        const resources = [controlPlane, ...workerPools].flatMap(({ nodes }) => Object.values<CustomResource>(nodes));
        return token === undefined ? resources : [...resources, new MkeJoinToken("token", { cluster, ...token })];
    };
    return register(stack.name, declare, undefined, phase);
}
