/** Carries the traffic of moto's load balancer at the lab's gateway, and serves its DNS name there. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode, RECURSION_AVAILABLE } from "dns-packet";
import type { Balancer } from "../balancer";
import { GATEWAY } from "../machines";
import { acceptsConnections, PORTS, startNetworkBalancer } from "../network-balancer";
import type { Account } from "./account";

const NXDOMAIN = 3;

export interface LoadBalancer extends Balancer {
    /** Copies the name and the target groups from moto. */
    sync(): Promise<void>;
    /** Returns the ports on which this address is a healthy target. */
    healthyPorts(address: string): number[];
}

export async function startLoadBalancer(account: Account): Promise<LoadBalancer> {
    let names: string[] = [];
    const dns = createSocket("udp4", (query, { port, address }) => dns.send(responseTo(query, names), port, address));
    await once(dns.bind(53, GATEWAY), "listening");
    const listeners = await Promise.all(PORTS.map((port) => startListener(account, port)));
    return {
        healthyPorts: (address) => listeners.flatMap((listener) => listener.healthyPorts(address)),
        async sync() {
            names = await account.balancerNames();
            for (const listener of listeners) await listener.sync();
        },
        async close() {
            dns.close();
            for (const listener of listeners) await listener.close();
        },
    };
}

async function startListener(account: Account, port: number): Promise<LoadBalancer> {
    let declared = await account.targetGroup(port);
    const listener = await startNetworkBalancer({
        ports: [port],
        isHealthy: (target) => acceptsConnections(target, declared.healthPort),
    });
    const { group } = listener;
    return {
        healthyPorts: (address) =>
            group.inState("healthy").some((target) => target.address === address) ? [port] : [],
        async sync() {
            declared = await account.targetGroup(port);
            const { addresses } = declared;
            const added = addresses.filter((address) => !group.targets.some((target) => target.address === address));
            group.register(...added.map((address) => ({ name: address, address })));
            group.deregister(...group.targets.filter(({ address }) => !addresses.includes(address)));
        },
        close: () => listener.close(),
    };
}

function responseTo(query: Buffer, names: readonly string[]): Buffer {
    const { id, questions = [] } = decode(query);
    const known = questions.filter(({ name }) => names.includes(name));
    const answers = known.flatMap(({ name, type }) => (type === "A" ? [{ name, type, ttl: 60, data: GATEWAY }] : []));
    const flags = RECURSION_AVAILABLE | (known.length === 0 ? NXDOMAIN : 0);
    return encode({ type: "response", id, flags, questions, answers });
}
