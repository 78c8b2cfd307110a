import type { Argv } from "yargs";
import type { ExitCode, Terminal } from "./terminal";

/** Registers a command. It wraps its handler in `recordExit`, which awaits the handler and records the exit code. */
export type Command = (
    program: Argv,
    terminal: Terminal,
    recordExit: <Args>(handler: (args: Args) => Promise<ExitCode>) => (args: Args) => Promise<void>,
) => Argv;
