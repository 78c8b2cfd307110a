/**
 * Resetting a host empties k0s's data directory and the kubelet's directory. These may also hold files that must
 * survive, such as audit logs or an administrator's own files. The reset saves such files in `PRESERVE_DIRECTORY`. This
 * module determines what may be deleted, and checks that the rest can be saved (safety.md 15).
 */
import type { DirsToEmpty } from "../../adapters/host";
import type { ResetReport } from "../../adapters/host/reset-report";
import { configPathOf } from "../../adapters/k0s/paths";
import { controllerReferencesIn } from "../../adapters/k0s/file-references";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { recover, RefusedError } from "../../basics/errors";
import { withProgressLog } from "../../basics/progress";
import { formatList } from "../../basics/text";
import { tryReadYaml } from "../../cluster/config-files";
import { describeForeignContent } from "../../decide/host/directories";
import { classifyFiles } from "../../decide/host/reset-files";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { k0sUnitOf } from "../../decide/identity/scenario";
import { lastFlagValue } from "../../model/machine/flags";
import { PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";
import { isRecordedAs } from "../../model/machine/recorded-files";
import type { FileReference } from "../../model/host";
import { findFileReferences } from "../files/referenced-files";
import type { HostContext } from "../operation";
import { currentMarker, getCreatedItems } from "../record-operation";
import { type ComponentSettings, isGeneratedByK0s, manifestsDirectory } from "../../model/machine/manifest-files";
import { listStackFiles } from "../manifests/read-manifests";

const STAGE = "checking the directories";

/**
 * Lists the directories that a reset empties, and which files in them are deleted or preserved. Files that pulumi-mke
 * created, and input files that k0s's flags or k0s.yaml refer to, are normally deleted.
 */
export async function planResetScope(machine: HostContext, deadline: Deadline): Promise<DirsToEmpty> {
    const { target, inputs, hostFacts, progress, kind, isLastController = false } = machine;
    const { dataDir, kubeletRootDir } = inputs;
    const { files = [], directories = [] } = getCreatedItems(machine) ?? {};
    const args = k0sUnitOf(hostFacts)?.args ?? inputs.installFlags;
    // The operation in progress, from the marker. A record that this operation has written is newer than the record in
    // `hostFacts`.
    const record = progress.marker.operation ?? ownershipMarkerOf(hostFacts)?.operation;
    const config =
        kind === "worker" ? undefined : await unlessUnreadable(tryReadYaml(target, configPathOf(args), deadline));
    return {
        dataDir,
        ...omitUndefined({ kubeletRootDir, criSocket: lastFlagValue(args, "--cri-socket") }),
        ...(kind === "controller" && {
            manifests: await listUndeclaredManifests(machine, { flags: args, config }, deadline),
        }),
        ...classifyFiles({
            args,
            references: kind === "worker" ? [] : await readConfigReferences(machine, config, deadline),
            created: [...files, ...directories],
            // The last controller's encryption key is preserved, because no other controller has a copy. `endsCluster`
            // identifies that controller when its interrupted removal is retried.
            isLastController: isLastController || record?.endsCluster === true,
        }),
    };
}

/** The files in k0s's stacks that neither k0s nor the `files` input can create again. */
async function listUndeclaredManifests(
    machine: HostContext,
    settings: ComponentSettings,
    deadline: Deadline,
): Promise<string[]> {
    const names = (await listStackFiles(machine, deadline)).filter((name) => !isGeneratedByK0s(name, settings));
    const { files } = currentMarker(machine);
    return names
        .map((name) => `${manifestsDirectory(machine.inputs.dataDir)}/${name}`)
        .filter((path) => !isRecordedAs(files, path, machine.hostFacts.files?.[path]?.sum));
}

/** The files that k0s.yaml refers to. Undefined if that is not known. */
async function readConfigReferences(
    { target, inputs, hostFacts }: HostContext,
    config: unknown,
    deadline: Deadline,
): Promise<FileReference[] | undefined> {
    const direct = config === undefined ? undefined : controllerReferencesIn(config);
    // A referenced file can refer to further files, as a kubeconfig refers to a certificate. Look for those only if
    // the directories hold "foreign" files, which neither k0s nor pulumi-mke created.
    if (direct === undefined || describeForeignContent(hostFacts).length === 0) return direct;
    const nested = await unlessUnreadable(findFileReferences(target, config, inputs.dataDir, deadline));
    return [...direct, ...(nested ?? [])];
}

/** A missing or damaged file must not prevent the removal of a broken controller. */
function unlessUnreadable<T>(read: Promise<T>): Promise<T | undefined> {
    return recover(read, ["command-failed"], () => undefined);
}

/** Refuses, before the operation changes anything, if the reset could not preserve the files that must be kept. */
export async function requireResettable(machine: HostContext, etcdData?: string): Promise<void> {
    const { target, inputs, log } = machine;
    const deadline = Deadline.afterSeconds(inputs.timeouts.reset, "timeouts.reset");
    const report = await withProgressLog(log, STAGE, deadline, async () =>
        target.checkReset({ ...(await planResetScope(machine, deadline)), etcdData }, deadline),
    );
    refuseIfBlocked(machine, STAGE, report);
    if (report.preserved === undefined) return;
    log.line(`the reset will preserve ${formatList(report.preserved)} in ${PRESERVE_DIRECTORY}`);
}

/** Logs which files the reset or cleanup script preserved or skipped, and throws if the script had to stop. */
export function handleResetReport(machine: HostContext, stage: string, report: ResetReport): void {
    const { log, inputs } = machine;
    const { preserved, destination = PRESERVE_DIRECTORY, untouched } = report;
    if (preserved !== undefined) {
        log.line(`preserved in ${destination} on ${inputs.host} (root only): ${formatList(preserved)}`, "quiet");
    }
    refuseIfBlocked(machine, stage, report);
    if (untouched !== undefined) log.warn(`the reset did not erase ${formatList(untouched)}`);
}

function refuseIfBlocked({ inputs }: HostContext, stage: string, report: ResetReport): void {
    const { mounted, unpreservable, preserved } = report;
    const errorContext = { stage, host: inputs.host, concern: "unfit-host", topic: "directories" } as const;
    if (mounted !== undefined) {
        throw new RefusedError({
            ...errorContext,
            what: `cannot unmount ${formatList(mounted)}`,
            advice: "The reset stopped to protect the mounted data. Unmount it or reboot the host, then run again.",
        });
    }
    if (unpreservable === undefined) return;
    throw new RefusedError({
        ...errorContext,
        what: `cannot preserve files that the reset would delete: ${unpreservable}`,
        evidence: preserved,
        advice: `Nothing was deleted. Make ${PRESERVE_DIRECTORY} a writable directory with enough free space (a symlink to another disk works), then run again.`,
    });
}
