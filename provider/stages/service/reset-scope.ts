import type { DirsToEmpty } from "../../adapters/host";
import type { ResetReport } from "../../adapters/host/reset-report";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { type FileReference, referencesIn } from "../../adapters/k0s/references";
import { parseK0sYaml } from "../../adapters/k0s/yaml";
import { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { CommandError, MkeError, RefusedError } from "../../basics/errors";
import { withProgressLog } from "../../basics/progress";
import { foreignContent } from "../../decide/host/directories";
import { classifyFiles } from "../../decide/host/reset-files";
import { markerOf } from "../../decide/state/identity";
import { unitOf } from "../../decide/state/scenario";
import { flagValue } from "../../model/flags";
import { PRESERVE_DIRECTORY } from "../../model/own-entries";
import { fileReferences } from "../files/referred-files";
import type { Machine } from "../operation";
import { createdOn } from "../record-operation";

const CHECKING = "checking the directories";

/** The directories that a reset of this machine empties, and what happens to the files in them (safety.md 15). */
export async function resetScope(machine: Machine, deadline: Deadline): Promise<DirsToEmpty> {
    const { inputs, hostFacts, progress, kind, isLastController = false } = machine;
    const { dataDir, kubeletRootDir } = inputs;
    const { files = [], directories = [] } = createdOn(machine) ?? {};
    const args = unitOf(hostFacts)?.args ?? inputs.installFlags;
    const record = progress.marked?.record ?? markerOf(hostFacts)?.operation;
    const configPath = flagValue(args, "--config", "-c") ?? CONFIG_PATH;
    return {
        dataDir,
        ...defined({ kubeletRootDir, criSocket: flagValue(args, "--cri-socket") }),
        ...classifyFiles({
            args,
            references: kind === "worker" ? [] : await configuredFiles(machine, configPath, deadline),
            created: [...files, ...directories],
            isLastController: isLastController || record?.endsCluster === true,
        }),
    };
}

/**
 * The files that k0s.yaml refers to. Undefined if k0s.yaml is missing or damaged, which must not prevent the removal of
 * a broken controller.
 */
async function configuredFiles(
    { target, inputs, hostFacts }: Machine,
    path: string,
    deadline: Deadline,
): Promise<FileReference[] | undefined> {
    let direct: FileReference[] | undefined;
    try {
        const content = await target.readFile(path, deadline);
        if (content === undefined) return undefined;
        const config = parseK0sYaml(content.toString("utf8"));
        direct = referencesIn(config);
        if (foreignContent(hostFacts).length === 0) return direct;
        return [...direct, ...(await fileReferences(target, config, inputs.dataDir, deadline))];
    } catch (error) {
        if (error instanceof MkeError && !(error instanceof CommandError)) throw error;
        return direct;
    }
}

/** Refuses, before the operation changes anything, if the reset could not preserve the files it has to. */
export async function requireResettable(machine: Machine): Promise<void> {
    const { target, inputs, log } = machine;
    const deadline = Deadline.afterSeconds(inputs.timeouts.reset, "timeouts.reset");
    const report = await withProgressLog(log, CHECKING, deadline, async () =>
        target.checkReset(await resetScope(machine, deadline), deadline),
    );
    refuseIfBlocked(machine, CHECKING, report);
    if (report.preserved === undefined) return;
    log.line(`the reset will preserve ${report.preserved.join(", ")} in ${PRESERVE_DIRECTORY}`);
}

/** Logs which files the reset or cleanup script preserved or skipped, and throws if the script had to stop. */
export function handleReport(machine: Machine, stage: string, report: ResetReport): void {
    const { log, inputs } = machine;
    const { preserved, destination = PRESERVE_DIRECTORY, untouched } = report;
    if (preserved !== undefined) {
        log.line(`preserved in ${destination} on ${inputs.host} (root only): ${preserved.join(", ")}`, "quiet");
    }
    refuseIfBlocked(machine, stage, report);
    if (untouched !== undefined) log.warn(`the reset did not erase ${untouched.join(", ")}`);
}

function refuseIfBlocked({ inputs }: Machine, stage: string, report: ResetReport): void {
    const { mounted, unpreservable, preserved } = report;
    const where = { stage, host: inputs.host, topic: "directories" } as const;
    if (mounted !== undefined) {
        throw new RefusedError({
            ...where,
            what: `cannot unmount ${mounted.join(", ")}`,
            advice: "The reset stopped to protect the mounted data. Unmount it or reboot the host, then run again.",
        });
    }
    if (unpreservable === undefined) return;
    throw new RefusedError({
        ...where,
        what: `cannot preserve files that the reset would delete: ${unpreservable}`,
        output: preserved?.join("\n"),
        advice: `Nothing was deleted. Make ${PRESERVE_DIRECTORY} a writable directory with enough free space (a symlink to another disk works), then run again.`,
    });
}
