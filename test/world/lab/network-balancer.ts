import { CHECK_INTERVAL_SECONDS, TargetGroup } from "../support/target-group";
import { type Balancer, connect, type Endpoint, startBalancer } from "./balancer";
import { GATEWAY, type Machine } from "./machines";

const PORTS = [6443, 8132, 9443];
const HEALTH_PORT = 9443;

export interface NetworkBalancer extends Balancer {
    readonly group: TargetGroup<Machine>;
}

/** The load balancer of the `ec2` example, at the lab's gateway. */
export async function startNetworkBalancer(): Promise<NetworkBalancer> {
    const group = new TargetGroup<Machine>();
    const check = async (target: Machine): Promise<void> => {
        const socket = await connect({ host: target.address, port: HEALTH_PORT }).catch(() => undefined);
        socket?.destroy();
        group.report(target, socket !== undefined);
    };
    const pick = (port: number): Endpoint[] => {
        const target = group.pick(undefined);
        return target === undefined ? [] : [{ host: target.address, port }];
    };
    const listeners = await Promise.all(PORTS.map((port) => startBalancer({ host: GATEWAY, port }, () => pick(port))));
    const timer = setInterval(() => void Promise.all(group.targets.map(check)), CHECK_INTERVAL_SECONDS * 1000);
    return {
        group,
        async close() {
            clearInterval(timer);
            await Promise.all(listeners.map((listener) => listener.close()));
        },
    };
}
