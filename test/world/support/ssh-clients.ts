/** Runs the same tests with the built-in SSH client and with the local `ssh`. */
import { describe } from "mocha";
import type { Connection, OpenSshSettings } from "../../../provider/model/inputs";

/** Makes `ssh` independent of this machine's configuration, keys, known hosts and agent. */
export function isolatedOpenSsh(options: Readonly<Record<string, string>> = {}): OpenSshSettings {
    const isolation = { UserKnownHostsFile: "/dev/null", GlobalKnownHostsFile: "/dev/null", IdentityAgent: "none" };
    return {
        client: true,
        configFile: "/dev/null",
        identityFile: "/nonexistent",
        options: { ...isolation, ...options },
    };
}

/** The connection settings that select a client. */
export type SshClient = Pick<Connection, "openSsh">;

export function describeWithBothClients(title: string, tests: (client: SshClient) => void): void {
    describe(`${title}, with the built-in client`, () => tests({}));
    describe(`${title}, with the local ssh`, () => tests({ openSsh: isolatedOpenSsh() }));
}
