import { dirname, isAbsolute, relative, sep } from "node:path";
import { hostsIn } from "../provider/hosts-file/read";
import type { Command } from "./program";
import { programFor } from "./convert-program";
import { OVERRIDE_OPTIONS, overridesOf } from "./subjects";
import { EXIT } from "./terminal";

export const convert: Command = (program, { stdout }, does) =>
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
                .options(OVERRIDE_OPTIONS),
        ({ file, ...flags }) => {
            const print = async (): Promise<typeof EXIT.fine> => {
                const overrides = overridesOf(flags, (path) =>
                    isAbsolute(path) ? path : portablePath(dirname(file), path),
                );
                const directory = portablePath(".", dirname(file));
                stdout.write(programFor(hostsIn(file, { ...overrides, deferred: true }), directory, overrides));
                return EXIT.fine;
            };
            return does(print());
        },
    );

/** A relative path that also holds in another checkout, on any platform. */
function portablePath(from: string, to: string): string {
    return relative(from, to).replaceAll(sep, "/") || ".";
}
