import { readFileSync } from "node:fs";
import { join } from "node:path";
import yargs, { type Argv } from "yargs";
import { isFailure, messageOf } from "../provider/basics/errors";
import { logInto } from "../provider/basics/log";
import { withNextStep } from "../provider/basics/next-step";
import { backup } from "./backup";
import type { Command } from "./command";
import { convert } from "./convert";
import { defrag } from "./defrag";
import { explain } from "./explain";
import { inspect } from "./inspect";
import { kubeconfig } from "./kubeconfig";
import { restore } from "./restore";
import { STANDARD_INPUT } from "./load-nodes";
import { EXIT, type ExitCode, type Terminal } from "./terminal";

/** Invalid command-line arguments. */
class UsageError extends Error {}

const COMMANDS: readonly Command[] = [inspect, kubeconfig, explain, convert, backup, restore, defrag];

/** Runs the command line. It never throws, and never ends the process. */
export async function run(args: readonly string[], terminal: Terminal): Promise<ExitCode> {
    let exitCode: ExitCode = EXIT.success;
    let parserOutput = "";
    const recordExit: Parameters<Command>[2] = (handler) => async (args) => void (exitCode = await handler(args));
    logInto(terminal.stderr);
    try {
        const program = COMMANDS.reduce((parser, command) => command(parser, terminal, recordExit), createBaseParser());
        // yargs would parse a lone dash as an option without a name.
        const normalizedArgs = args.map((arg) => (arg === "-" ? STANDARD_INPUT : arg));
        await program.parseAsync(normalizedArgs, {}, (_error, _args, output) => void (parserOutput = output));
    } catch (error) {
        terminal.stderr.write(`${formatError(error)}\n`);
        return isUsageError(error) ? EXIT.usage : EXIT.failed;
    } finally {
        logInto(undefined);
    }
    if (parserOutput !== "") terminal.stdout.write(`${parserOutput}\n`);
    return exitCode;
}

function createBaseParser(): Argv {
    return (
        yargs()
            .scriptName("pulumi-mke")
            .usage(
                "Usage: npx --no-install $0 COMMAND\n\nInspects and maintains MKE 4 and k0s clusters. Only `restore --confirm` and `defrag` change one.",
            )
            .completion("completion", "Print a shell completion script")
            .epilogue("Exit codes: 0 success, 1 failure, 2 drift, 3 refused, 4 invalid input. See docs/cli.md.")
            .version(readPackageVersion())
            .wrap(100)
            .strict()
            .demandCommand(1, "a command is required")
            .exitProcess(false)
            // yargs passes no message if a command's handler has thrown.
            .fail((message: string | null, error) => {
                throw message === null ? error : new UsageError(message);
            })
    );
}

function readPackageVersion(): string {
    const text = readFileSync(join(__dirname, "..", "..", "package.json"), "utf8");
    return (JSON.parse(text) as { readonly version: string }).version;
}

function isUsageError(error: unknown): boolean {
    return error instanceof UsageError || isFailure(error, "invalid-input", "local-file");
}

function formatError(error: unknown): string {
    return error instanceof UsageError
        ? `pulumi-mke: ${error.message} (see npx --no-install pulumi-mke --help)`
        : messageOf(withNextStep(error));
}
