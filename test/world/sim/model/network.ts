import type { Duplex } from "node:stream";
import type { TargetGroup } from "../../support/target-group";
import { oneSpelling } from "./address";
import type { SimHost } from "./host";

/** What a connection meets. `host`: whose machine answers. */
export type Route =
    | { readonly verdict: "open"; readonly host: SimHost; readonly accept: (stream: Duplex) => void }
    | { readonly verdict: "refused" | "blocked"; readonly host: SimHost | undefined };

interface Balancer {
    readonly hosts: readonly SimHost[];
    /** Port of its own → port of the hosts; none: all ports are theirs. */
    readonly ports: Readonly<Record<number, number>>;
    /** The next host to try; undefined for a failover balancer, which always starts with the first. */
    turn: number | undefined;
}

/** The one network all simulated machines are on. */
export class Network {
    private readonly machines = new Map<string, SimHost>();
    private readonly balancers = new Map<string, Balancer>();
    /** Network load balancers by address. */
    readonly targetGroups = new Map<string, TargetGroup<SimHost>>();
    /** What the network's name server knows besides the names of the machines. */
    readonly names = new Map<string, readonly string[]>();
    /** Where addresses lead that a cloud has moved. */
    private readonly elastic = new Map<string, SimHost>();

    add(host: SimHost): void {
        for (const address of host.addresses.map(oneSpelling)) {
            if (this.machines.has(address)) throw new Error(`two hosts have the address ${address}`);
            this.machines.set(address, host);
        }
    }

    get hosts(): readonly SimHost[] {
        return [...new Set(this.machines.values())];
    }

    /** Connections to that address go to the next of these hosts on which the port is open. */
    balance(
        address: string,
        hosts: readonly SimHost[],
        ports: Readonly<Record<number, number>> = {},
        isFailover = false,
    ): void {
        this.balancers.set(oneSpelling(address), { hosts, ports, turn: isFailover ? undefined : 0 });
    }

    /** Whoever comes from outside meets each at the address of the other one; among themselves machines have other addresses. */
    swap(one: SimHost, other: SimHost): void {
        for (const address of this.knownAs(one)) this.elastic.set(address, other);
        for (const address of this.knownAs(other)) this.elastic.set(address, one);
    }

    private knownAs({ address }: SimHost): string[] {
        const names = [...this.names].filter(([, addresses]) => addresses.includes(address)).map(([name]) => name);
        return [oneSpelling(address), ...names];
    }

    moveBack(): void {
        this.elastic.clear();
    }

    /** Another machine answers at its address. */
    isMoved({ address }: SimHost): boolean {
        return this.elastic.has(oneSpelling(address));
    }

    get areMoved(): boolean {
        return this.elastic.size > 0;
    }

    addressesOf(name: string): readonly string[] {
        return this.names.get(name) ?? this.byName(name)?.addresses ?? [];
    }

    /** `from` undefined: from outside, through the bastion. */
    route(from: SimHost | undefined, asked: string, port: number): Route {
        const address = oneSpelling(asked);
        if (from !== undefined && !from.powered) return { verdict: "blocked", host: undefined };
        if (from !== undefined && isLoopback(address)) return this.arrive(from, port, true, address);
        const zones = this.names.get(address)?.filter((one) => this.targetGroups.has(one) || this.balancers.has(one));
        if (zones !== undefined && zones.length > 0) return this.firstOpen(from, zones, port);
        const group = this.targetGroups.get(address);
        if (group !== undefined) {
            const target = group.pick(from);
            return target ? this.route(undefined, target.address, port) : { verdict: "blocked", host: undefined };
        }
        const balancer = this.balancers.get(address);
        if (balancer !== undefined) return this.balanced(from, balancer, port);
        const moved = from === undefined ? this.elastic.get(address) : undefined;
        const host = moved ?? this.machines.get(address) ?? this.named(address);
        if (host === undefined && from !== undefined) return this.toPod(from, address);
        if (host === undefined || !host.powered || host.drops(from, port)) return { verdict: "blocked", host };
        const to = host.addresses.map(oneSpelling).includes(address) ? address : host.address;
        return this.arrive(host, port, host === from, to);
    }

    /** A client tries the addresses of a name in their order. */
    private firstOpen(from: SimHost | undefined, [first = "", ...rest]: readonly string[], port: number): Route {
        const route = this.route(from, first, port);
        return route.verdict === "open" || rest.length === 0 ? route : this.firstOpen(from, rest, port);
    }

    /** No simulated pod listens, so a connection that arrives is refused. */
    private toPod(from: SimHost, address: string): Route {
        const network = address.replace(/\d+$/, "");
        const host = [from, ...this.hosts].find(({ gateways }) => gateways.includes(`${network}1/24`));
        const isDropped = host !== from && (from.dropsPodTraffic === "outbound" || host?.dropsPodTraffic === "inbound");
        const arrives = host !== undefined && !isDropped && !host.routes.includes(`${network}0/24`);
        return { verdict: arrives ? "refused" : "blocked", host };
    }

    private balanced(from: SimHost | undefined, balancer: Balancer, given: number): Route {
        const { hosts, ports } = balancer;
        const port = Object.keys(ports).length === 0 ? given : ports[given];
        if (port === undefined) return { verdict: "refused", host: undefined };
        const routes = hosts.map((backend) => this.route(from, backend.address, port));
        const open = routes.filter(({ verdict }) => verdict === "open");
        return (
            open[balancer.turn === undefined ? 0 : balancer.turn++ % open.length] ?? {
                verdict: "refused",
                host: undefined,
            }
        );
    }

    private arrive(host: SimHost, port: number, fromItself: boolean, to: string): Route {
        const accept = host.listener(port, fromItself, to);
        return accept === undefined ? { verdict: "refused", host } : { verdict: "open", host, accept };
    }

    private named(name: string): SimHost | undefined {
        const [address = name] = this.names.get(name) ?? [];
        return this.machines.get(oneSpelling(address)) ?? this.byName(name);
    }

    private byName(name: string): SimHost | undefined {
        return this.hosts.find((host) => host.hostName.toLowerCase() === name.toLowerCase());
    }
}

function isLoopback(address: string): boolean {
    return address === "localhost" || address === "::1" || address.startsWith("127.");
}
