/** Hardens the lab's machines for the user `lab`, and runs the two SSH certificate authorities that they need. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hostKeyOf, type Machine, runOn, writeFileCommand } from "./machines";

/** The lab's own commands log in as root with a key. So does the user `plain`, for comparisons. */
const SSHD_CONFIG = `TrustedUserCAKeys /etc/ssh/user-ca.pub
HostCertificate /etc/ssh/ssh_host_ed25519_key-cert.pub
Match User lab
    DisableForwarding yes
    AuthorizedKeysFile none
`;

const SUDOERS = `Defaults use_pty, umask=0077, umask_override
plain ALL=(ALL) NOPASSWD:ALL
`;

export class Hardening {
    /** An OpenSSH configuration that logs in with the user certificate, and trusts only host certificates. */
    readonly configFile: string;
    private lastSerial = 0;

    constructor(private readonly folder: string) {
        for (const name of ["user-ca", "host-ca", "id"]) this.keygen("-t", "ed25519", "-N", "", "-f", name);
        writeFileSync(join(folder, "known_hosts"), `@cert-authority * ${this.read("host-ca.pub")}`);
        this.configFile = join(folder, "ssh_config");
        const lines = [
            "User lab",
            `IdentityFile ${join(folder, "id")}`,
            "IdentityAgent none",
            `UserKnownHostsFile ${join(folder, "known_hosts")}`,
            "GlobalKnownHostsFile /dev/null",
            "StrictHostKeyChecking yes",
        ];
        writeFileSync(this.configFile, `${lines.join("\n")}\n`);
        this.renewUserCertificate();
    }

    async apply(machine: Machine): Promise<void> {
        const commands = [
            "sed -i '1i umask 077' /home/lab/.bashrc",
            "useradd -M -s /bin/bash plain && cp -a /home/lab /home/plain && chown -R plain /home/plain",
            writeFileCommand("/etc/sudoers.d/hardened", SUDOERS),
            "mount -t tmpfs -o noexec,nosuid,nodev tmpfs /tmp",
            writeFileCommand("/etc/ssh/user-ca.pub", this.read("user-ca.pub")),
            writeFileCommand("/etc/ssh/sshd_config.d/hardened.conf", SSHD_CONFIG),
        ];
        await runOn(machine, commands.join(" && "));
        await this.renewHostCertificate(machine);
    }

    renewUserCertificate(): void {
        this.sign("user-ca", "lab", "id.pub");
    }

    async renewHostCertificate(machine: Machine): Promise<void> {
        writeFileSync(join(this.folder, "host.pub"), await hostKeyOf(machine));
        this.sign("host-ca", machine.address, "-h", "host.pub");
        const write = writeFileCommand("/etc/ssh/ssh_host_ed25519_key-cert.pub", this.read("host-cert.pub"));
        await runOn(machine, `${write} && systemctl restart ssh`);
    }

    private sign(authority: string, principal: string, ...rest: readonly string[]): void {
        const serial = String((this.lastSerial += 1));
        this.keygen("-s", authority, "-I", principal, "-n", principal, "-z", serial, "-V", "-5m:+2h", ...rest);
    }

    private keygen(...args: readonly string[]): void {
        execFileSync("ssh-keygen", ["-q", ...args], { cwd: this.folder });
    }

    private read(name: string): string {
        return readFileSync(join(this.folder, name), "utf8");
    }
}
