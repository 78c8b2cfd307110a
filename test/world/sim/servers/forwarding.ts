import type { SimHost } from "../model/host";
import type { World } from "../model/world";
import { TIMING } from "../timing";
import { CONNECT_FAILED, PROHIBITED, type Sshd } from "./sshd";

/** Opens forwarded connections where the simulated network leads them. `from` undefined: the bastion, outside. */
export function forwardFrom(world: World, from: SimHost | undefined): Sshd["forward"] {
    return (address, port, { accept, refuse }) => {
        if (from?.forbidsForwarding === true) return refuse(PROHIBITED, "open failed");
        const route = world.act(() => world.network.route(from, address, port));
        if (route.verdict === "open") return route.accept(accept());
        if (route.verdict === "refused") return refuse(CONNECT_FAILED, "Connection refused");
        world.clock.after(TIMING.tcpConnect, () => refuse(CONNECT_FAILED, "Connection timed out"));
    };
}
