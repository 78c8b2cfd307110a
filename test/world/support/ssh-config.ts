/** Writes OpenSSH client configurations for tests. */
import { join } from "node:path";
import { temporaryFolder } from "./server-process";

/** A script that connects its stdin and stdout to a host and port, and writes its PID to a file beside itself. */
const RELAY = `const socket = require("node:net").connect(Number(process.argv[3]), process.argv[2]);
require("node:fs").writeFileSync(__filename + ".pid", String(process.pid));
process.stdin.pipe(socket).pipe(process.stdout);
// Like some real proxies, this script does not exit at the end of its input.
setTimeout(() => process.exit(), 120000);`;

/** An OpenSSH client configuration in a temporary directory, independent of the user's keys, agent and known hosts. */
export class TestSshConfig {
    private readonly folder = temporaryFolder("mke-ssh-config");
    /** A ProxyCommand that takes a host and a port. */
    readonly relay = `${process.execPath} ${this.file("relay.cjs", RELAY)}`;

    path(name: string): string {
        return join(this.folder.path, name);
    }

    /** Writes a file and returns its path. */
    file(name: string, content: string): string {
        return this.folder.write(name, content);
    }

    /** Writes the configuration and returns its path. By default, ssh uses the files "key" and "known hosts". */
    write(...lines: readonly string[]): string {
        const defaults = [
            "Host *",
            "HostName 127.0.0.1",
            `IdentityFile ${this.path("key")}`,
            "IdentityAgent none",
            `UserKnownHostsFile "${this.path("known hosts")}"`,
            "GlobalKnownHostsFile /dev/null",
            "UpdateHostKeys no",
        ];
        return this.file("config", [...lines, ...defaults, ""].join("\n"));
    }

    remove(): void {
        this.folder.remove();
    }
}
