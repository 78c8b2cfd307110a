import { dirname, isAbsolute, relative, sep } from "node:path";
import { loadHostsFile } from "../provider/hosts-file/read";
import type { Command } from "./command";
import { generateProgram } from "./convert-program";
import { FILE_OPTIONS, overridesFromFlags } from "./load-nodes";
import { EXIT } from "./terminal";

export const convert: Command = (program, { stdout }, recordExit) =>
    program.command(
        "convert <file>",
        "Print a Pulumi program that adopts the nodes in a hosts file",
        (options) =>
            options
                .positional("file", {
                    type: "string",
                    demandOption: true,
                    describe: "hosts.yaml, k0sctl.yaml or mke4.yaml",
                })
                .options(FILE_OPTIONS)
                .option("names", {
                    choices: ["address"] as const,
                    describe: "Unnamed hosts are named by address. If your stack has other names, add aliases",
                }),
        recordExit(async ({ file, ...flags }) => {
            const overrides = overridesFromFlags(flags, (path) =>
                isAbsolute(path) ? path : portablePath(dirname(file), path),
            );
            const directory = portablePath(".", dirname(file));
            // `keepsPlaceholders` leaves environment variables unexpanded, so that the generated program looks them
            // up.
            const hostsFile = loadHostsFile(file, { ...overrides, keepsPlaceholders: true });
            stdout.write(generateProgram(hostsFile, directory, overrides));
            return EXIT.success;
        }),
    );

/** A relative path with forward slashes, so that it is valid in another checkout and on any platform. */
function portablePath(from: string, to: string): string {
    return relative(from, to).replaceAll(sep, "/") || ".";
}
