/** Connections into the simulated network, through SSH port forwarding or the command of `connection.tunnel`. */
import { relayCommandLine } from "../../../../provider/adapters/ssh/relay-command";
import type { SimHost } from "../model/host";
import type { SimWorld } from "../model/world";
import { TIMING } from "../timing";
import { type Channel, CONNECT_FAILED, PROHIBITED, type Sshd } from "./sshd";

/** Returns a handler that routes forwarded connections from a host. `sourceHost` is undefined for the bastion. */
export function forwardFrom(world: SimWorld, sourceHost: SimHost | undefined): Sshd["forward"] {
    return (address, port, request) => {
        if (sourceHost?.forbidsForwarding === true) request.refuse(PROHIBITED, "open failed");
        else connectFrom(world, sourceHost)(address, port, request);
    };
}

/** Serves the command line if it is exactly that of a relay, with bash's output. Returns false for any other. */
export function serveRelay(host: SimHost, line: string, accept: () => Channel): boolean {
    const [, marker, address = "", port] = / (\w+) '([\w.:%-]+)' (\d+)$/.exec(line) ?? [];
    if (marker === undefined || relayCommandLine({ host: address, port: Number(port) }, marker) !== line) return false;
    const channel = accept().on("error", () => undefined);
    // Like the real command, this one ends when the client gives up.
    channel.once("end", () => channel.end());
    channel.write(`${marker} dialing\n`);
    let isOpen = false as boolean;
    connectFrom(host.world, host)(address, Number(port), {
        accept() {
            isOpen = true;
            channel.write(`${marker} open\n`);
            return channel;
        },
        refuse(_, reason) {
            if (!channel.writable) return;
            channel.write(`pulumi-mke-tunnel: connect: ${reason}\n${marker} failed\n`);
            channel.exit(1);
            channel.end();
        },
    });
    if (!isOpen) channel.resume();
    return true;
}

function connectFrom(world: SimWorld, sourceHost: SimHost | undefined): Sshd["forward"] {
    return (address, port, { accept, refuse }) => {
        const request = sourceHost && ({ type: "dial", host: sourceHost.name, what: `${address}:${port}` } as const);
        if (request && world.requests.failureOf(request)) return refuse(CONNECT_FAILED, "Connection refused");
        const route = world.runAtomically(() => world.network.route(sourceHost, address, port));
        if (route.verdict === "open") return route.accept(accept());
        if (route.verdict === "refused") return refuse(CONNECT_FAILED, "Connection refused");
        world.clock.after(TIMING.tcpConnect, () => refuse(CONNECT_FAILED, "Connection timed out"));
    };
}
