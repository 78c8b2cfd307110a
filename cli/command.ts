import type { Argv } from "yargs";
import type { ExitCode, Terminal } from "./terminal";

/** Registers a command. Its handler passes its work to `recordExit`, which awaits it and records the exit code. */
export type Command = (
    program: Argv,
    terminal: Terminal,
    recordExit: (action: Promise<ExitCode>) => Promise<void>,
) => Argv;
