/** Shortens Pulumi's output for a log, whose reader needs the result of each command and not its progress. */

/** The sections that Pulumi prints after the progress rows. The first is absent if there is nothing to report. */
const SUMMARY_START = /^(Diagnostics|Resources):/;
const COMMAND_START = /^(Updating|Refreshing) \(/;

/**
 * Returns a receiver for the output of consecutive Pulumi commands, in chunks of any size. It passes each command's
 * diagnostics and resource counts to `printLine`, without blank lines.
 */
export function summariesOnly(printLine: (line: string) => void): (chunk: string) => void {
    let unfinishedLine = "";
    let isInSummary = false;
    return (chunk) => {
        const lines = (unfinishedLine + chunk).split("\n");
        unfinishedLine = lines.pop() ?? "";
        for (const line of lines) {
            if (COMMAND_START.test(line)) isInSummary = false;
            if (SUMMARY_START.test(line)) isInSummary = true;
            if (isInSummary && line.trim() !== "") printLine(line);
        }
    };
}
