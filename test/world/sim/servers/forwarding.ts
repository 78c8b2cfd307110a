/** SSH port forwarding into the simulated network. */
import type { SimHost } from "../model/host";
import type { SimWorld } from "../model/world";
import { TIMING } from "../timing";
import { CONNECT_FAILED, PROHIBITED, type Sshd } from "./sshd";

/** Returns a handler that routes forwarded connections from a host. `sourceHost` is undefined for the bastion. */
export function forwardFrom(world: SimWorld, sourceHost: SimHost | undefined): Sshd["forward"] {
    return (address, port, { accept, refuse }) => {
        if (sourceHost?.forbidsForwarding === true) return refuse(PROHIBITED, "open failed");
        const request = sourceHost && ({ type: "dial", host: sourceHost.name, what: `${address}:${port}` } as const);
        if (request && world.requests.failureOf(request)) return refuse(CONNECT_FAILED, "Connection refused");
        const route = world.runAtomically(() => world.network.route(sourceHost, address, port));
        if (route.verdict === "open") return route.accept(accept());
        if (route.verdict === "refused") return refuse(CONNECT_FAILED, "Connection refused");
        world.clock.after(TIMING.tcpConnect, () => refuse(CONNECT_FAILED, "Connection timed out"));
    };
}
