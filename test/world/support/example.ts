import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import * as mke from "pulumi-mke";
import type { Simulation } from "../sim";
import { root } from "./root";
import { asProgram } from "./guide-program";

export function pathIn(example: string, file: string): string {
    return join(root, "examples", example, file);
}

export function textOf(example: string, file = "index.ts"): string {
    return readFileSync(pathIn(example, file), "utf8");
}

/** A blank machine at every address that the file names and the simulation does not have. */
export function addMachines(sim: Simulation, text: string): void {
    const addresses = text.match(/\b10\.77\.\d+\.\d+\b/g) ?? [];
    const missing = new Set(addresses.filter((address) => !sim.hosts.some((host) => host.address === address)));
    for (const address of missing) sim.addHost(nameOf(address), { address });
}

export function nameOf(address: string): string {
    return `host-${address.split(".").at(-1) ?? ""}`;
}

/** The program of an example as it stands there; machines are reached through the simulation's bastion. */
export function exampleProgram(
    sim: Simulation,
    example: string,
    others: Readonly<Record<string, unknown>> = {},
): PulumiFn {
    const proxy = sim.bastion;
    const source = textOf(example).replace(/(?<=connection(?: =|:) \{) /, ` proxy: ${JSON.stringify(proxy)}, `);
    const hostsFromFile = (...[file, options]: Parameters<typeof mke.hostsFromFile>): mke.HostsFromFile => {
        const { controllers, workers } = mke.hostsFromFile(pathIn(example, file), options);
        const reached = <Node extends mke.MkeWorkerNodeArgs>(node: Node): Node => {
            const connection = { ...(node.connection as mke.ConnectionArgs), proxy };
            return { ...node, connection, cluster: { ...(node.cluster as mke.ClusterArgs), connection } };
        };
        return { controllers: controllers.map(reached), workers: workers.map(reached) };
    };
    return projectOf(example, { "pulumi-mke": { ...mke, hostsFromFile }, ...others }, source);
}

/** Runs an example with these modules in place of its packages, after the other files that it has. */
export function projectOf(
    example: string,
    modules: Readonly<Record<string, unknown>>,
    source = textOf(example),
): PulumiFn {
    return async () => {
        const all = { ...modules };
        for (const name of ["network", "balancer"].filter((one) => existsSync(pathIn(example, `${one}.ts`))))
            all[`./${name}`] = await asProgram(withWait(textOf(example, `${name}.ts`), 30), modules)();
        return asProgram(source, all)();
    };
}

/** The modelled balancers react to their health checks at once, so the hooks need not wait as long as on AWS. */
function withWait(source: string, seconds: number): string {
    return source.replace(/"sleep \d+"/, `"sleep ${seconds}"`);
}

/** The hooks with which the `ec2` example takes a controller out of its load balancer. */
export async function balancerHooks(waitSeconds = 30): Promise<Record<"leaveBalancer" | "afterStart", string[]>> {
    const exported = await asProgram(withWait(textOf("ec2", "balancer.ts"), waitSeconds), { "@pulumi/aws": {} })();
    return (exported as { hooks: Record<"leaveBalancer" | "afterStart", string[]> }).hooks;
}
