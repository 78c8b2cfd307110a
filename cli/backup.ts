import { InputError } from "../provider/basics/errors";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { parseClusterQueryInputs } from "../provider/inspect";
import { backUpCluster } from "../provider/inspect/backup";
import { callerFor } from "../provider/inspect/inspection";
import type { Command } from "./command";
import { clusterQueryOf, FILE_ARGUMENT, FILE_OPTIONS, loadNodes } from "./load-nodes";
import { EXIT } from "./terminal";

/** The passphrase comes from the environment, because every local user can read a command line. */
export const PASSPHRASE_ENV_VAR = "PULUMI_MKE_BACKUP_PASSPHRASE";
/** The same as the default of `timeouts.backup`. */
const TIMEOUT_SECONDS = 600;

export const backup: Command = (program, terminal, recordExit) =>
    program.command(
        "backup [file]",
        `Back up the cluster, encrypted with the passphrase in ${PASSPHRASE_ENV_VAR}`,
        (options) =>
            options
                .positional("file", FILE_ARGUMENT)
                .options(FILE_OPTIONS)
                .option("to", { type: "string", demandOption: true, describe: "Local directory for the archive" })
                .option("unencrypted", {
                    type: "boolean",
                    default: false,
                    describe: "Do not encrypt the archive, which contains the cluster's private keys",
                }),
        recordExit(async ({ file, to: directory, unencrypted, ...flags }) => {
            const passphrase = process.env[PASSPHRASE_ENV_VAR] || undefined;
            const hasExactlyOneChoice = (passphrase === undefined) === unencrypted;
            if (!hasExactlyOneChoice)
                throw new InputError({
                    stage: "backup",
                    what: `requires either a passphrase in ${PASSPHRASE_ENV_VAR} or --unencrypted, but not both`,
                    advice: "A backup contains all private keys of the cluster. No host was contacted.",
                });
            const nodes = await loadNodes(file, terminal, flags);
            const inputs = parseClusterQueryInputs({ ...clusterQueryOf(nodes), timeout: TIMEOUT_SECONDS });
            const settings = { skip: false, directory, unencrypted, ...omitUndefined({ passphrase }) };
            terminal.stdout.write(`${await backUpCluster(inputs, settings, callerFor("backup", nodes))}\n`);
            return EXIT.success;
        }),
    );
