/** Carries the traffic of moto's load balancer at the lab's gateway, and serves its DNS name there. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { decode, encode, RECURSION_AVAILABLE } from "dns-packet";
import { GATEWAY } from "../machines";
import { type NetworkBalancer, startNetworkBalancer } from "../network-balancer";
import type { Account } from "./account";

const NXDOMAIN = 3;

export interface LoadBalancer extends NetworkBalancer {
    /** Copies the name and the targets from moto. The target group of the Kubernetes API applies to all ports. */
    sync(): Promise<void>;
}

export async function startLoadBalancer(account: Account): Promise<LoadBalancer> {
    let names: string[] = [];
    const dns = createSocket("udp4", (query, { port, address }) => dns.send(responseTo(query, names), port, address));
    await once(dns.bind(53, GATEWAY), "listening");
    const balancer = await startNetworkBalancer();
    const { group } = balancer;
    return {
        group,
        async sync() {
            names = await account.balancerNames();
            const addresses = await account.targets(6443);
            const added = addresses.filter((address) => !group.targets.some((target) => target.address === address));
            group.register(...added.map((address) => ({ name: address, address })));
            group.deregister(...group.targets.filter(({ address }) => !addresses.includes(address)));
        },
        async close() {
            dns.close();
            await balancer.close();
        },
    };
}

function responseTo(query: Buffer, names: readonly string[]): Buffer {
    const { id, questions = [] } = decode(query);
    const known = questions.filter(({ name }) => names.includes(name));
    const answers = known.flatMap(({ name, type }) => (type === "A" ? [{ name, type, ttl: 60, data: GATEWAY }] : []));
    const flags = RECURSION_AVAILABLE | (known.length === 0 ? NXDOMAIN : 0);
    return encode({ type: "response", id, flags, questions, answers });
}
