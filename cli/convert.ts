import { dirname, isAbsolute, relative, sep } from "node:path";
import { formatMessage } from "../provider/basics/message";
import { loadHostsFile } from "../provider/hosts-file/read";
import type { Command } from "./command";
import { generateProgram, hasUnnamedHost } from "./convert-program";
import { OVERRIDE_OPTIONS, overridesFromFlags } from "./load-nodes";
import { EXIT } from "./terminal";

const POSITION_WARNING = formatMessage({
    what: "resources are named by position (c1, w1)",
    evidence: "If you delete a host from the file and convert it again, the later names shift to other machines.",
    advice: [
        "For a new stack, use --names address.",
        "For a stack that already has these names, keep them with --names position.",
    ],
});

export const convert: Command = (program, { stdout, stderr }, recordExit) =>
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
                .options(OVERRIDE_OPTIONS)
                .option("names", {
                    choices: ["address", "position"] as const,
                    defaultDescription: "position",
                    describe: "Name resources by address, which survives edits of the file, or by position (c1, w1)",
                }),
        recordExit(async ({ file, names, ...flags }) => {
            const overrides = overridesFromFlags(flags, (path) =>
                isAbsolute(path) ? path : portablePath(dirname(file), path),
            );
            const directory = portablePath(".", dirname(file));
            // `keepsPlaceholders` leaves environment variables unexpanded, so that the generated program looks them
            // up.
            const hostsFile = loadHostsFile(file, { ...overrides, keepsPlaceholders: true });
            stdout.write(generateProgram(hostsFile, directory, overrides, names));
            if (names === undefined && hasUnnamedHost(hostsFile)) stderr.write(`warning: ${POSITION_WARNING}\n`);
            return EXIT.success;
        }),
    );

/** A relative path with forward slashes, so that it is valid in another checkout and on any platform. */
function portablePath(from: string, to: string): string {
    return relative(from, to).replaceAll(sep, "/") || ".";
}
