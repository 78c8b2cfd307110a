/** The simulated network: routing, DNS names, load balancers and floating addresses. */
import type { TargetGroup } from "../../support/target-group";
import { canonicalAddress } from "./address";
import type { ConnectionHandler, SimHost } from "./host";

/**
 * The result of a connection attempt: `refused` fails at once, whereas `blocked` gets no response. `host` is the
 * machine that the address leads to.
 */
type Route =
    | { readonly verdict: "open"; readonly host: SimHost; readonly accept: ConnectionHandler }
    | { readonly verdict: "refused" | "blocked"; readonly host: SimHost | undefined };

const BLOCKED: Route = { verdict: "blocked", host: undefined };
const REFUSED: Route = { verdict: "refused", host: undefined };

interface Balancer {
    readonly hosts: readonly SimHost[];
    /** Maps each frontend port to a backend port. If the map is empty, every port is forwarded unchanged. */
    readonly ports: Readonly<Record<number, number>>;
    /** The round-robin position. A failover balancer has none, because it always starts with the first host. */
    nextIndex: number | undefined;
}

/** All machines of a simulation share one network. */
export class Network {
    /** The machines and the plain load balancers, by address. */
    private readonly machines = new Map<string, SimHost>();
    private readonly balancers = new Map<string, Balancer>();
    /** Network load balancers by address. */
    readonly targetGroups = new Map<string, TargetGroup<SimHost>>();
    /** By cluster IP. Returns undefined if the Service has no endpoint. */
    readonly services = new Map<string, () => ConnectionHandler | undefined>();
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

    /** Adds a load balancer that uses the hosts with an open port in turn, or with `isFailover` always the first such host. */
    addLoadBalancer(
        address: string,
        hosts: readonly SimHost[],
        ports: Balancer["ports"] = {},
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

    /** Returns the addresses to which a DNS name or a machine's host name resolves. */
    addressesOf(name: string): readonly string[] {
        return this.dnsRecords.get(name) ?? this.findByHostName(name)?.addresses ?? [];
    }

    /** Routes a connection. `source` is undefined for an external client, which connects through the bastion. */
    route(source: SimHost | undefined, destination: string, port: number): Route {
        const address = canonicalAddress(destination);
        if (source !== undefined && !source.powered) return BLOCKED;
        if (source !== undefined && isLoopback(address)) return connect(source, source, address, port);
        // Only a Node has kube-proxy's rules.
        if (this.services.has(address) && source?.kubeletName !== undefined) {
            const accept = this.services.get(address)?.();
            return accept === undefined ? REFUSED : { verdict: "open", host: source, accept };
        }

        const records = this.dnsRecords.get(address) ?? [];
        const balancerAddresses = records.filter((ip) => this.targetGroups.has(ip) || this.balancers.has(ip));
        if (balancerAddresses.length > 0) return this.firstOpenRoute(source, balancerAddresses, port);
        const targetGroup = this.targetGroups.get(address);
        if (targetGroup !== undefined) {
            const target = targetGroup.pick(source);
            return target ? this.route(undefined, target.address, port) : BLOCKED;
        }
        const balancer = this.balancers.get(address);
        if (balancer !== undefined) return this.routeThroughBalancer(source, balancer, port);

        const movedTo = source === undefined ? this.movedAddresses.get(address) : undefined;
        const host = movedTo ?? this.machines.get(address) ?? this.resolve(address);
        if (host === undefined) return source === undefined ? BLOCKED : this.routeToPod(source, address);
        if (!host.powered || host.dropsPackets(source, port)) return { verdict: "blocked", host };
        const isHostsOwnAddress = host.addresses.map(canonicalAddress).includes(address);
        return connect(source, host, isHostsOwnAddress ? address : host.address, port);
    }

    /** Tries the addresses of a DNS name in order, as a client does. */
    private firstOpenRoute(source: SimHost | undefined, [first = "", ...rest]: readonly string[], port: number): Route {
        const route = this.route(source, first, port);
        return route.verdict === "open" || rest.length === 0 ? route : this.firstOpenRoute(source, rest, port);
    }

    /** Each Node has a /24 pod network with the gateway `.1`. No simulated pod listens, so a connection that arrives is refused. */
    private routeToPod(source: SimHost, address: string): Route {
        const prefix = address.replace(/\d+$/, "");
        const host = [source, ...this.hosts].find(({ bridgeAddresses }) => bridgeAddresses.includes(`${prefix}1/24`));
        if (host === undefined) return BLOCKED;
        const isDropped =
            host !== source && (source.dropsPodTraffic === "outbound" || host.dropsPodTraffic === "inbound");
        const hasStaleRoute = host.routes.includes(`${prefix}0/24`);
        return { verdict: isDropped || hasStaleRoute ? "blocked" : "refused", host };
    }

    private routeThroughBalancer(source: SimHost | undefined, balancer: Balancer, frontendPort: number): Route {
        const { hosts, ports } = balancer;
        const backendPort = Object.keys(ports).length === 0 ? frontendPort : ports[frontendPort];
        if (backendPort === undefined) return REFUSED;
        const routes = hosts.map(({ address }) => this.route(source, address, backendPort));
        const openRoutes = routes.filter(({ verdict }) => verdict === "open");
        const index = balancer.nextIndex === undefined ? 0 : balancer.nextIndex++ % openRoutes.length;
        return openRoutes[index] ?? REFUSED;
    }

    resolve(name: string): SimHost | undefined {
        const [address = name] = this.dnsRecords.get(name) ?? [];
        return this.machines.get(canonicalAddress(address)) ?? this.findByHostName(name);
    }

    private findByHostName(name: string): SimHost | undefined {
        return this.hosts.find((host) => host.hostName.toLowerCase() === name.toLowerCase());
    }
}

function connect(source: SimHost | undefined, host: SimHost, address: string, port: number): Route {
    const accept = host.listener(port, source === host, address);
    return accept === undefined ? { verdict: "refused", host } : { verdict: "open", host, accept };
}

function isLoopback(address: string): boolean {
    return address === "localhost" || address === "::1" || address.startsWith("127.");
}
