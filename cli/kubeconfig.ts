import { renameSync, rmSync, writeFileSync } from "node:fs";
import { defined } from "../provider/basics/defined";
import { InputError, LocalFileError, messageOf } from "../provider/basics/errors";
import { kubeconfigInputs, kubeconfigOf } from "../provider/inspect";
import type { Command } from "./command";
import { clusterOf, FILE, FILE_OPTIONS, subjectsIn } from "./subjects";
import { EXIT } from "./terminal";

export const kubeconfig: Command = (program, terminal, recordExit) =>
    program.command(
        "kubeconfig [file]",
        "Print a kubeconfig, or write it to a file",
        (options) =>
            options
                .positional("file", FILE)
                .options(FILE_OPTIONS)
                .option("to", { type: "string", describe: "File to create or overwrite, with mode 0600" })
                .option("server", { type: "string", describe: "URL of the API server" })
                .option("tls-server-name", {
                    type: "string",
                    describe: "Name to verify the server's certificate against",
                })
                .option("user", {
                    type: "string",
                    describe: "User whose certificate getKubeconfig has issued (default: admin)",
                })
                .option("group", {
                    type: "string",
                    array: true,
                    default: [],
                    describe: "Groups that the user's certificate was issued for",
                })
                .option("expires-after", {
                    type: "number",
                    describe: "Lifetime in hours that the user's certificate was issued with",
                }),
        ({ file, to, server, tlsServerName, user, group: groups, expiresAfter, ...flags }) => {
            const write = async (): Promise<typeof EXIT.fine> => {
                const given = {
                    ...clusterOf(await subjectsIn(file, terminal, flags)),
                    groups,
                    ...defined({ server, tlsServerName, user, expiresAfter }),
                };
                const text = await kubeconfigOf(kubeconfigInputs(given), { name: "kubeconfig", skipWrites: true });
                if (text === undefined) throw missingCertificateError(user ?? "");
                if (to === undefined) terminal.stdout.write(text);
                else writeSecret(to, text);
                return EXIT.fine;
            };
            return recordExit(write());
        },
    );

function missingCertificateError(user: string): InputError {
    return new InputError({
        stage: "kubeconfig",
        what: `the cluster has no certificate for ${user} with these groups`,
        advice: "Issue the certificate with `getKubeconfig` in a Pulumi program. This command is read-only.",
    });
}

/** Replaces the file atomically, so that a concurrent reader never sees partial content. */
function writeSecret(path: string, text: string): void {
    const temporary = `${path}.${process.pid}.partial`;
    try {
        writeFileSync(temporary, text, { mode: 0o600, flag: "wx" });
        renameSync(temporary, path);
    } catch (cause) {
        rmSync(temporary, { force: true });
        throw new LocalFileError({ stage: `writing ${path}`, what: messageOf(cause), cause });
    }
}
