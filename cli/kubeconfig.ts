import { renameSync, rmSync, writeFileSync } from "node:fs";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { InputError, LocalFileError, messageOf } from "../provider/basics/errors";
import { parseKubeconfigInputs, fetchKubeconfig } from "../provider/inspect";
import { callerFor } from "../provider/inspect/inspection";
import type { Command } from "./command";
import { clusterQueryOf, FILE_ARGUMENT, FILE_OPTIONS, loadNodes } from "./load-nodes";
import { EXIT } from "./terminal";

export const kubeconfig: Command = (program, terminal, recordExit) =>
    program.command(
        "kubeconfig [file]",
        "Print a kubeconfig, or write it to a file",
        (options) =>
            options
                .positional("file", FILE_ARGUMENT)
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
        recordExit(async ({ file, to, server, tlsServerName, user, group: groups, expiresAfter, ...flags }) => {
            const nodes = await loadNodes(file, terminal, flags);
            const rawInputs = {
                ...clusterQueryOf(nodes),
                groups,
                ...omitUndefined({ server, tlsServerName, user, expiresAfter }),
            };
            const text = await fetchKubeconfig(parseKubeconfigInputs(rawInputs), {
                ...callerFor("kubeconfig", nodes),
                skipWrites: true,
            });
            if (text === undefined)
                throw new InputError({
                    stage: "kubeconfig",
                    what: `the cluster has no certificate for ${user ?? ""} with these groups`,
                    advice: "Issue the certificate with `getKubeconfig` in a Pulumi program. This command is read-only.",
                });
            if (to === undefined) terminal.stdout.write(text);
            else writeSecretFile(to, text);
            return EXIT.success;
        }),
    );

/** Replaces the file atomically, so that a concurrent reader never sees partial content. */
function writeSecretFile(path: string, text: string): void {
    const temporaryPath = `${path}.${process.pid}.partial`;
    try {
        writeFileSync(temporaryPath, text, { mode: 0o600, flag: "wx" });
        renameSync(temporaryPath, path);
    } catch (cause) {
        rmSync(temporaryPath, { force: true });
        throw new LocalFileError({ stage: `writing ${path}`, what: messageOf(cause), cause });
    }
}
