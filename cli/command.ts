import type { Argv } from "yargs";
import type { ExitCode, Terminal } from "./terminal";

/** Registers a command. Its handler passes its work to `does`, which records the exit code. */
export type Command = (program: Argv, terminal: Terminal, does: (action: Promise<ExitCode>) => Promise<void>) => Argv;
