import { isFailure, messageOf, REFUSAL } from "../provider/basics/errors";
import { formatMiB, printable } from "../provider/basics/text";
import { parseClusterQueryInputs } from "../provider/inspect";
import { defragCluster, type DefragReport } from "../provider/inspect/defrag";
import { callerFor } from "../provider/inspect/inspection";
import type { Command } from "./command";
import { FILE_ARGUMENT, FILE_OPTIONS, pinnedClusterInputOf, loadNodes } from "./load-nodes";
import { EXIT } from "./terminal";
import { formatColumns } from "./text";

export const defrag: Command = (program, terminal, recordExit) =>
    program.command(
        "defrag [file]",
        "Defragment etcd's members one at a time, and clear a NOSPACE alarm",
        (options) =>
            options
                .positional("file", FILE_ARGUMENT)
                .options(FILE_OPTIONS)
                .option("timeout", { type: "number", default: 600, describe: "Seconds to allow for each member" })
                .check(
                    ({ timeout }) =>
                        (Number.isInteger(timeout) && timeout > 0 && timeout <= 86_400) ||
                        "--timeout must be a whole number from 1 to 86400",
                ),
        recordExit(async ({ file, timeout, ...flags }) => {
            const nodes = await loadNodes(file, terminal, flags);
            const inputs = parseClusterQueryInputs({ cluster: pinnedClusterInputOf(nodes) });
            try {
                const report = await defragCluster(inputs, timeout, callerFor("defrag", nodes));
                terminal.stdout.write(printable(`${formatReport(report).join("\n")}\n`));
                return report.skipped.length === 0 ? EXIT.success : EXIT.failed;
            } catch (error) {
                if (!isFailure(error, REFUSAL)) throw error;
                terminal.stderr.write(`${messageOf(error)}\n`);
                return EXIT.refused;
            }
        }),
    );

function formatReport({ members, skipped, clearedAlarm }: DefragReport): string[] {
    const rows = members.map(({ name, before, after }) => [name, formatMiB(before), formatMiB(after)]);
    return [
        ...formatColumns([["MEMBER", "BEFORE", "AFTER"], ...rows]),
        ...(clearedAlarm ? ["The NOSPACE alarm is cleared, and etcd accepts writes."] : []),
        ...skipped.map(
            (name) =>
                `${name} was not reached, and may raise the alarm again. Recover or remove it, then run this again.`,
        ),
    ];
}
