/** Hosts whose sshd forbids port forwarding, and the input with which a program reaches them. */
import type { Scene } from "./scene";
import type { SharedInputs } from "./scene-program";
import { connectionVia } from "./setup";

export function harden({ sim }: Scene): void {
    for (const host of sim.hosts) host.forbidsForwarding = true;
}

export function withTunnel({ sim, stack }: Scene): SharedInputs {
    return { connection: { ...connectionVia(sim, stack.bastion), tunnel: "command" } };
}
