import { inspect as inspectAll, summarizeInspection, type InspectionOutcome } from "../provider/inspect/inspection";
import { inspectionAsHtml } from "./html";
import type { Command } from "./command";
import { FILE_ARGUMENT, FILE_OPTIONS, INSPECTION_TIMEOUT_OPTION, loadNodes, STANDARD_INPUT } from "./load-nodes";
import { EXIT, type ExitCode, createProgressReporter } from "./terminal";
import { inspectionAsText } from "./text";

const EXIT_CODE_BY_RESULT: Readonly<Record<InspectionOutcome, ExitCode>> = {
    "as-described": EXIT.success,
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
                .positional("file", FILE_ARGUMENT)
                .options(FILE_OPTIONS)
                .option("steps", {
                    type: "boolean",
                    default: false,
                    describe: "Print every plan with its steps, and every Node",
                })
                .option("json", { type: "boolean", default: false, describe: "Print JSON (see docs/cli.md)" })
                .option("timeout", INSPECTION_TIMEOUT_OPTION)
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
        recordExit(async ({ file, steps, json, html, timeout, bootstrap, ...flags }) => {
            const targets = await loadNodes(file, terminal, flags);
            const progress = createProgressReporter(terminal);
            const inspection = await inspectAll(targets, {
                timeout,
                bootstrap,
                onProgress: progress.report,
            }).finally(progress.end);
            const result = summarizeInspection(inspection);
            if (json) terminal.stdout.write(`${JSON.stringify({ result, ...inspection }, null, 4)}\n`);
            else terminal.stdout.write(html ? inspectionAsHtml(inspection) : inspectionAsText(inspection, { steps }));
            return EXIT_CODE_BY_RESULT[result];
        }),
    );
