/** A running cluster whose stack also manages the machines, on the real engine. */
import { setTimeout as sleep } from "node:timers/promises";
import type * as pulumi from "@pulumi/pulumi";
import type { PulumiFn } from "@pulumi/pulumi/automation";
import { MkeControllerNode, MkeWorkerNode, protectMachines } from "pulumi-mke";
import type { EndToEndScene, Start } from "../support/engine-scene";
import { Cloud, Machine } from "../support/machines";

export const preflight = { os: false, minDiskMiB: false } as const;
const config = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };

export interface Edit {
    /** By node. A machine with a new image gets a new address, unless it is `fixed`. */
    readonly images?: Readonly<Record<string, string>>;
    readonly inputs?: object;
    /** How the nodes get their address. Default: from their machines' outputs. */
    readonly link?: "literal" | "triggers";
    readonly fixed?: true;
    readonly droppedMachine?: string;
    readonly droppedNode?: string;
    readonly nodeInputs?: object;
    readonly machineOptions?: () => pulumi.CustomResourceOptions;
    readonly nodeOptions?: pulumi.CustomResourceOptions;
}

export class Site {
    private constructor(
        readonly sim: EndToEndScene["sim"],
        readonly engine: EndToEndScene["engine"],
        readonly cloud: Cloud,
        readonly names: readonly string[],
    ) {}

    /** `nodes` begins with "c1". A name that starts with "c" is a controller's. The stack is empty. */
    static async start(start: Start, nodes: string): Promise<Site> {
        const [, ...others] = nodes.split(" ");
        const { sim, engine } = await start(others, { config, flapNewNodes: false });
        for (const name of others)
            if (name.startsWith("c")) sim.addJoinedNode(name, "controller+worker", config);
            else sim.addJoinedNode(name, "worker");
        return new Site(sim, engine, await Cloud.start(sim, "c1"), ["c1", ...others]);
    }

    [Symbol.dispose](): void {
        this.cloud.close();
    }

    addressOf(name: string): string {
        return this.sim.getHost(name).address;
    }

    machineUrn(name: string): Promise<string> {
        return this.engine.urnOf(`${name}-vm`);
    }

    /** What the engine has printed since the last call. */
    printed(): string {
        return this.engine.output.splice(0).join("");
    }

    endedWithK0s(): string[] {
        return this.cloud.ended.filter(({ left }) => left.length > 0).map(({ name }) => name);
    }

    machineOf(name: string, { images, inputs, fixed }: Edit, options?: pulumi.CustomResourceOptions): Machine {
        const image = images?.[name] ?? "old";
        const address = image === "old" || fixed ? { address: this.addressOf(name) } : {};
        const opts = { ...options, ...(fixed && { deleteBeforeReplace: true }) };
        return new Machine(`${name}-vm`, { cloud: this.cloud.url, image, ...address, ...inputs }, opts);
    }

    /** Every node lists all controllers, as in the guide. */
    program(edit: Edit = {}): PulumiFn {
        return async () => {
            protectMachines();
            const connection = this.sim.connectionArgs("c1");
            const machineOptions = edit.machineOptions?.();
            const links = this.names.map((name) => {
                const machine = name === edit.droppedMachine ? undefined : this.machineOf(name, edit, machineOptions);
                const host = machine === undefined || edit.link !== undefined ? this.addressOf(name) : machine.address;
                return { name, host, ...(edit.link === "triggers" && { triggers: [machine?.id] }) };
            });
            const controllers = links.filter(({ name }) => name.startsWith("c")).map(({ host }) => host);
            const shared = { connection, cluster: { controllers, connection }, preflight, ...edit.nodeInputs };
            for (const { name, ...link } of links.filter((one) => one.name !== edit.droppedNode))
                new (name.startsWith("c") ? MkeControllerNode : MkeWorkerNode)(
                    name,
                    { ...link, ...shared },
                    edit.nodeOptions,
                );
        };
    }

    /** Makes each update stop its machine for a while. Returns the most nodes of one role that were stopped at once. */
    stopOnUpdate(): () => number {
        let most = 0;
        this.cloud.onUpdate = async (host) => {
            const role = host.units.installed?.name;
            host.powerOff();
            const away = this.sim.hosts.filter(
                ({ powered, units: { installed } }) =>
                    installed !== undefined && installed.name === role && (!powered || installed.active !== "active"),
            );
            most = Math.max(most, away.length);
            await sleep(1000);
            host.powerOn();
        };
        return () => most;
    }

    async hooksOf(name: string): Promise<string[]> {
        const { resources } = (await this.engine.state()).deployment as {
            resources: { urn: string; resourceHooks?: Record<string, string[]> }[];
        };
        return Object.values(resources.find(({ urn }) => urn.endsWith(`::${name}`))?.resourceHooks ?? {}).flat();
    }
}
