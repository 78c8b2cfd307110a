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

/** A tag at the end of the title, such as the one for long tests, applies only to the local `ssh`. */
export function describeWithBothClients(title: string, tests: (client: SshClient) => void): void {
    const [subject, ...tags] = title.split(/(?= @)/);
    describe(`${subject}, with the built-in client`, () => tests({}));
    describe(`${subject}, with the local ssh${tags.join("")}`, () => tests({ openSsh: isolatedOpenSsh() }));
}
