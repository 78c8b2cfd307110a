import { inspect as inspectAll, resultOf, type Result } from "../provider/inspect/inspection";
import { inspectionAsHtml } from "./html";
import type { Command } from "./command";
import { FILE, FILE_OPTIONS, STANDARD_INPUT, subjectsIn } from "./subjects";
import { EXIT, type ExitCode, progressOn } from "./terminal";
import { inspectionAsText } from "./text";

const CODES: Readonly<Record<Result, ExitCode>> = {
    "as-described": EXIT.fine,
    unknown: EXIT.failed,
    refused: EXIT.refused,
    drift: EXIT.drift,
};

export const inspect: Command = (program, terminal, recordExit) =>
    program.command(
        "inspect [file]",
        "Report the state of each host and what create, update and delete would do",
        (options) =>
            options
                .positional("file", FILE)
                .options(FILE_OPTIONS)
                .option("steps", {
                    type: "boolean",
                    default: false,
                    describe: "Print every plan with its steps, and every Node",
                })
                .option("json", { type: "boolean", default: false, describe: "Print JSON (see docs/cli.md)" })
                .option("timeout", {
                    type: "number",
                    default: 60,
                    describe: "Seconds to wait for the hosts and the cluster",
                })
                .option("html", { type: "boolean", default: false, describe: "Print a self-contained HTML page" })
                .option("bootstrap", {
                    type: "boolean",
                    default: false,
                    describe: "Plan as MkeControlPlane does with bootstrap: true",
                })
                .check(
                    ({ bootstrap, file }) =>
                        !(bootstrap && file === STANDARD_INPUT) || "--bootstrap applies only to a hosts file",
                )
                .check(({ json, html }) => !(json && html) || "--json cannot be combined with --html"),
        ({ file, steps, json, html, timeout, bootstrap, ...flags }) => {
            const report = async (): Promise<ExitCode> => {
                const subjects = await subjectsIn(file, terminal, flags);
                const progress = progressOn(terminal);
                const found = await inspectAll(subjects, { timeout, bootstrap, told: progress.told }).finally(
                    progress.end,
                );
                const result = resultOf(found);
                if (json) terminal.stdout.write(`${JSON.stringify({ result, ...found }, null, 4)}\n`);
                else terminal.stdout.write(html ? inspectionAsHtml(found) : inspectionAsText(found, { steps }));
                return CODES[result];
            };
            return recordExit(report());
        },
    );
