import { InputError } from "../provider/basics/errors";
import { defined } from "../provider/basics/defined";
import { clusterInputs } from "../provider/inspect";
import { backUpCluster } from "../provider/inspect/backup";
import type { Command } from "./command";
import { clusterOf, FILE, FILE_OPTIONS, subjectsIn } from "./subjects";
import { EXIT } from "./terminal";

/** The passphrase comes from the environment, because every local user can read a command line. */
export const PASSPHRASE = "PULUMI_MKE_BACKUP_PASSPHRASE";
/** The same as the default of `timeouts.backup`. */
const TIMEOUT = 600;

export const backup: Command = (program, terminal, recordExit) =>
    program.command(
        "backup [file]",
        `Back up the cluster, encrypted with the passphrase in ${PASSPHRASE}`,
        (options) =>
            options
                .positional("file", FILE)
                .options(FILE_OPTIONS)
                .option("to", { type: "string", demandOption: true, describe: "Local directory for the archive" })
                .option("unencrypted", {
                    type: "boolean",
                    default: false,
                    describe: "Do not encrypt the archive, which contains the cluster's private keys",
                }),
        ({ file, to: directory, unencrypted, ...flags }) => {
            const backUp = async (): Promise<typeof EXIT.fine> => {
                const passphrase = process.env[PASSPHRASE] || undefined;
                if ((passphrase === undefined) !== unencrypted) throw encryptionChoiceError();
                const inputs = clusterInputs({
                    ...clusterOf(await subjectsIn(file, terminal, flags)),
                    timeout: TIMEOUT,
                });
                const settings = { skip: false, directory, unencrypted, ...defined({ passphrase }) };
                terminal.stdout.write(`${await backUpCluster(inputs, settings, { name: "backup" })}\n`);
                return EXIT.fine;
            };
            return recordExit(backUp());
        },
    );

function encryptionChoiceError(): InputError {
    return new InputError({
        stage: "backup",
        what: `requires either a passphrase in ${PASSPHRASE} or --unencrypted, but not both`,
        advice: "A backup contains all private keys of the cluster. No host was contacted.",
    });
}
