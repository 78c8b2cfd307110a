/** Emulates a cloud network load balancer, with health checks and without retries. */
import { get } from "node:https";
import { CHECK_INTERVAL_SECONDS, TargetGroup } from "../support/target-group";
import { type Balancer, type Endpoint, startBalancer, tryConnect } from "./balancer";
import { GATEWAY, type Machine } from "./machines";

/** The Kubernetes API, konnectivity and k0s's join API. */
export const PORTS = [6443, 8132, 9443];

export interface NetworkBalancer extends Balancer {
    readonly group: TargetGroup<Machine>;
}

/** The health check of examples/ec2: a TCP connection to k0s's join API. */
export function acceptsJoins(machine: Machine): Promise<boolean> {
    return acceptsConnections(machine, 9443);
}

export async function acceptsConnections({ address }: Machine, port: number): Promise<boolean> {
    const socket = await tryConnect({ host: address, port });
    socket?.destroy();
    return socket !== undefined;
}

/** An HTTPS health check, which has no credentials and verifies no certificate. */
export function servesReadyz({ address }: Machine): Promise<boolean> {
    const options = { agent: false, rejectUnauthorized: false, signal: AbortSignal.timeout(2000) };
    return new Promise((resolve) => {
        const request = get(`https://${address}:6443/readyz`, options, (response) =>
            resolve(response.resume().statusCode === 200),
        );
        request.on("error", () => resolve(false));
    });
}

/** Starts one address of the load balancer. The defaults match the `ec2` example, at the lab's gateway address. */
export async function startNetworkBalancer({
    host = GATEWAY,
    ports = PORTS,
    isHealthy = acceptsJoins,
    intervalSeconds = CHECK_INTERVAL_SECONDS,
} = {}): Promise<NetworkBalancer> {
    const group = new TargetGroup<Machine>();
    const check = async (target: Machine): Promise<void> => group.report(target, await isHealthy(target));
    // Offering only one backend keeps the listener from retrying a failed connection.
    const pickBackend = (port: number): Endpoint[] => {
        const target = group.pick(undefined);
        return target === undefined ? [] : [{ host: target.address, port }];
    };
    const listeners = await Promise.all(ports.map((port) => startBalancer({ host, port }, () => pickBackend(port))));
    const timer = setInterval(() => void Promise.all(group.targets.map(check)), intervalSeconds * 1000);
    return {
        group,
        async close() {
            clearInterval(timer);
            await Promise.all(listeners.map((listener) => listener.close()));
        },
    };
}
