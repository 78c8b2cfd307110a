/** Parses the part of the probe's output that `scripts/lib-next-start.sh` prints. */
import { omitUndefined } from "../../basics/omit-undefined";
import type { NextStartFacts, StartFault } from "../../model/machine/next-start";
import { START_FAULTS } from "../../model/drift";
import type { ProbeRecord } from "./probe-record";
import { parseRedactedCommand, REDACTED } from "./unit-command";

/** Undefined if there is nothing to report. */
export function parseNextStart(record: ProbeRecord): NextStartFacts | undefined {
    const faults = record.all("start-fault").map((line) => parseFault(record, line));
    const version = record.optional("start-version");
    const command = record.base64("running-command-b64")?.toString();
    const isConfigNewer = record.optional("start-config-newer") === "yes";
    if (faults.length === 0 && version === undefined && command === undefined && !isConfigNewer) return undefined;
    const pid = record.optional("start-pid") === undefined ? undefined : record.number("start-pid");
    const runningArgs = command === undefined ? undefined : parseRedactedCommand(command);
    return {
        faults,
        ...omitUndefined({ pid, version, runningArgs }),
        ...(command?.includes(REDACTED) === true && { hasHiddenArgs: true }),
        ...(isConfigNewer && { isConfigNewer }),
    };
}

function parseFault(record: ProbeRecord, line: string): StartFault {
    const kind = START_FAULTS.find((candidate) => line.startsWith(`${candidate} /`));
    if (kind === undefined) throw record.malformedOutputError(`start-fault "${line}"`);
    return { kind, path: line.slice(kind.length + 1) };
}
