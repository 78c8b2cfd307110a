import { InputError } from "../provider/basics/errors";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { parseClusterQueryInputs } from "../provider/inspect";
import { backUpCluster } from "../provider/inspect/backup";
import { callerFor, type InspectionTarget } from "../provider/inspect/inspection";
import type { ControllerAddress, NodeInputs } from "../provider/model/inputs";
import { PASSPHRASE_ENV_VAR } from "../provider/model/recovery/restore";
import type { Command } from "./command";
import { clusterQueryOf, FILE_ARGUMENT, FILE_OPTIONS, loadNodes } from "./load-nodes";
import { EXIT } from "./terminal";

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
            const cluster = { ...inputs.cluster, controllers: listControllers(nodes, inputs.cluster) };
            const settings = { skip: false, directory, unencrypted, ...omitUndefined({ passphrase }) };
            const archive = await backUpCluster({ ...inputs, cluster }, settings, callerFor("backup", nodes));
            terminal.stdout.write(`${archive}\n`);
            return EXIT.success;
        }),
    );

/** The first node's `cluster.controllers` may omit the only survivor, so the stack's other controllers follow them. */
function listControllers(
    nodes: readonly InspectionTarget[],
    { id, controllers }: Pick<NodeInputs["cluster"], "id" | "controllers">,
): ControllerAddress[] {
    const unlisted = nodes
        .filter(({ inputs, state }) => inputs.role !== "worker" && (state?.clusterId ?? id) === id)
        .map(({ inputs: { host, connection } }) => ({ host, connection }))
        .filter(({ host }) => !controllers.some((listed) => listed.host === host));
    return [...controllers, ...unlisted];
}
