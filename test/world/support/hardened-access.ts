/** Reaches simulated hosts as hardened ones are reached: with the real local `ssh`, and without port forwarding. */
import type { Simulation } from "../sim";
import { temporaryFolder } from "./server-process";

let folder: ReturnType<typeof temporaryFolder> | undefined;

/** Returns a `connection` with both inputs, through the bastion on this port. Requires the wire transport. */
export function hardenedConnection(sim: Simulation, bastionPort = sim.bastion.port) {
    if (folder === undefined) process.once("exit", () => folder?.remove());
    folder ??= temporaryFolder("mke-hardened");
    const { privateKey } = sim;
    const lines = [
        "Host bastion",
        `HostName ${sim.bastion.host}`,
        `Port ${bastionPort}`,
        `User ${sim.bastion.user}`,
        `IdentityFile ${folder.write(`key-${bastionPort}`, sim.bastion.privateKey)}`,
        "ProxyJump none",
        "Host *",
        "ProxyJump bastion",
        "IdentityFile /nonexistent",
        "IdentityAgent none",
        "UserKnownHostsFile /dev/null",
        "GlobalKnownHostsFile /dev/null",
        "StrictHostKeyChecking no",
        "KexAlgorithms curve25519-sha256",
    ];
    const configFile = folder.write(`config-${bastionPort}`, lines.join("\n"));
    return { user: "root", privateKey, openSsh: { client: true, configFile }, tunnel: "command" } as const;
}

export function forbidForwarding(sim: Simulation): void {
    for (const host of sim.hosts) host.forbidsForwarding = true;
}
