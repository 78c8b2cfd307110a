import { readEngineArguments } from "../../adapters/local/engine-arguments";
import { parsePulumiCommand, type PulumiCommand } from "../../model/program/pulumi-command";

/** The command that started this provider. */
export function readPulumiCommand(): PulumiCommand {
    return parsePulumiCommand(readEngineArguments(), process.env);
}
