/** The simulated network: routing, DNS names, load balancers and floating addresses. */
import type { Duplex } from "node:stream";
import type { TargetGroup } from "../../support/target-group";
import { canonicalAddress } from "./address";
import type { SimHost } from "./host";

/**
 * The result of a connection attempt: `refused` fails at once, whereas `blocked` gets no response. `host` is the
 * machine that the address leads to.
 */
export type Route =
    | { readonly verdict: "open"; readonly host: SimHost; readonly accept: (stream: Duplex) => void }
    | { readonly verdict: "refused" | "blocked"; readonly host: SimHost | undefined };

interface Balancer {
    readonly hosts: readonly SimHost[];
    /** Maps each frontend port to a backend port. If the map is empty, every port is forwarded unchanged. */
    readonly ports: Readonly<Record<number, number>>;
    /** The round-robin position. A failover balancer has none, because it always starts with the first host. */
    nextIndex: number | undefined;
}

/** All machines of a simulation share one network. */
export class Network {
    private readonly machines = new Map<string, SimHost>();
    private readonly balancers = new Map<string, Balancer>();
    /** Network load balancers by address. */
    readonly targetGroups = new Map<string, TargetGroup<SimHost>>();
    /** The DNS records other than the machines' host names. */
    readonly dnsRecords = new Map<string, readonly string[]>();
    /** The current machine of each floating address that was reassigned. */
    private readonly movedAddresses = new Map<string, SimHost>();

    add(host: SimHost): void {
        for (const address of host.addresses.map(canonicalAddress)) {
            if (this.machines.has(address)) throw new Error(`two hosts have the address ${address}`);
            this.machines.set(address, host);
        }
    }

    get hosts(): readonly SimHost[] {
        return [...new Set(this.machines.values())];
    }

    /** Adds a load balancer that forwards each connection to the next host on which the port is open. */
    addLoadBalancer(
        address: string,
        hosts: readonly SimHost[],
        ports: Readonly<Record<number, number>> = {},
        isFailover = false,
    ): void {
        this.balancers.set(canonicalAddress(address), { hosts, ports, nextIndex: isFailover ? undefined : 0 });
    }

    /**
     * Swaps the addresses of two machines for external clients, as when floating IPs are reassigned. Traffic between
     * machines is unaffected.
     */
    swapPublicAddresses(first: SimHost, second: SimHost): void {
        for (const address of this.addressAndNamesOf(first)) this.movedAddresses.set(address, second);
        for (const address of this.addressAndNamesOf(second)) this.movedAddresses.set(address, first);
    }

    private addressAndNamesOf({ address }: SimHost): string[] {
        const names = [...this.dnsRecords].filter(([, addresses]) => addresses.includes(address)).map(([name]) => name);
        return [canonicalAddress(address), ...names];
    }

    restorePublicAddresses(): void {
        this.movedAddresses.clear();
    }

    /** Returns true if the host's address leads to another machine. */
    isAddressMoved({ address }: SimHost): boolean {
        return this.movedAddresses.has(canonicalAddress(address));
    }

    get hasMovedAddresses(): boolean {
        return this.movedAddresses.size > 0;
    }

    addressesOf(name: string): readonly string[] {
        return this.dnsRecords.get(name) ?? this.findByHostName(name)?.addresses ?? [];
    }

    /** Routes a connection. `from` is undefined for an external client, which connects through the bastion. */
    route(from: SimHost | undefined, destination: string, port: number): Route {
        const address = canonicalAddress(destination);
        if (from !== undefined && !from.powered) return { verdict: "blocked", host: undefined };
        if (from !== undefined && isLoopback(address)) return this.connectTo(from, port, true, address);
        const zones = this.dnsRecords
            .get(address)
            ?.filter((zone) => this.targetGroups.has(zone) || this.balancers.has(zone));
        if (zones !== undefined && zones.length > 0) return this.firstOpen(from, zones, port);
        const group = this.targetGroups.get(address);
        if (group !== undefined) {
            const target = group.pick(from);
            return target ? this.route(undefined, target.address, port) : { verdict: "blocked", host: undefined };
        }
        const balancer = this.balancers.get(address);
        if (balancer !== undefined) return this.routeThroughBalancer(from, balancer, port);
        const moved = from === undefined ? this.movedAddresses.get(address) : undefined;
        const host = moved ?? this.machines.get(address) ?? this.resolve(address);
        if (host === undefined && from !== undefined) return this.routeToPod(from, address);
        if (host === undefined || !host.powered || host.dropsPackets(from, port)) return { verdict: "blocked", host };
        const to = host.addresses.map(canonicalAddress).includes(address) ? address : host.address;
        return this.connectTo(host, port, host === from, to);
    }

    /** Tries the addresses of a DNS name in order, as a client does. */
    private firstOpen(from: SimHost | undefined, [first = "", ...rest]: readonly string[], port: number): Route {
        const route = this.route(from, first, port);
        return route.verdict === "open" || rest.length === 0 ? route : this.firstOpen(from, rest, port);
    }

    /** No simulated pod listens, so a connection that arrives is refused. */
    private routeToPod(from: SimHost, address: string): Route {
        const network = address.replace(/\d+$/, "");
        const host = [from, ...this.hosts].find(({ gateways }) => gateways.includes(`${network}1/24`));
        const isDropped = host !== from && (from.dropsPodTraffic === "outbound" || host?.dropsPodTraffic === "inbound");
        const arrives = host !== undefined && !isDropped && !host.routes.includes(`${network}0/24`);
        return { verdict: arrives ? "refused" : "blocked", host };
    }

    private routeThroughBalancer(from: SimHost | undefined, balancer: Balancer, frontendPort: number): Route {
        const { hosts, ports } = balancer;
        const port = Object.keys(ports).length === 0 ? frontendPort : ports[frontendPort];
        if (port === undefined) return { verdict: "refused", host: undefined };
        const routes = hosts.map((backend) => this.route(from, backend.address, port));
        const open = routes.filter(({ verdict }) => verdict === "open");
        return (
            open[balancer.nextIndex === undefined ? 0 : balancer.nextIndex++ % open.length] ?? {
                verdict: "refused",
                host: undefined,
            }
        );
    }

    private connectTo(host: SimHost, port: number, fromItself: boolean, to: string): Route {
        const accept = host.listener(port, fromItself, to);
        return accept === undefined ? { verdict: "refused", host } : { verdict: "open", host, accept };
    }

    private resolve(name: string): SimHost | undefined {
        const [address = name] = this.dnsRecords.get(name) ?? [];
        return this.machines.get(canonicalAddress(address)) ?? this.findByHostName(name);
    }

    private findByHostName(name: string): SimHost | undefined {
        return this.hosts.find((host) => host.hostName.toLowerCase() === name.toLowerCase());
    }
}

function isLoopback(address: string): boolean {
    return address === "localhost" || address === "::1" || address.startsWith("127.");
}
