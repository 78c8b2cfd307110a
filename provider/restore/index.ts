/**
 * Restores a backup as a cluster of one controller (safety.md 33). This is deliberately not a resource, because Pulumi
 * could run a resource's restore again.
 */
import { type Archive, readArchive, toBundleEntry } from "../adapters/backup/archive";
import { restoredSettings } from "../adapters/backup/settings";
import type { TarEntry } from "../adapters/backup/tar";
import { findEtcdDirectories } from "../adapters/k0s/host-specific-config";
import { createHostPool } from "../adapters/ssh/pool";
import { adviceText, RefusedError } from "../basics/errors";
import { planRestore, type RestorePlan } from "../decide/backups/plan-restore";
import { isRefusal, type Refusal, refuse } from "../decide/plans/refusal";
import type { BackupFacts } from "../model/recovery/restore";
import { applyRestore, checkHosts } from "./apply";
import { selectRestoredFiles } from "./files";
import { type RestoreInputNode, resolveRestoreHosts } from "./hosts";
import { refuseInvalidLocalSources } from "./sources";
import { downloadBundles, findStoredBundles } from "./stored-bundles";
import { type Survey, surveyHosts } from "./survey";

const UNCHANGED = "Nothing was changed.";

export interface RestoreRequest {
    readonly nodes: readonly RestoreInputNode[];
    /** Path of the archive. */
    readonly from: string;
    readonly passphrase: string | undefined;
    /** The host to restore on. */
    readonly on: string;
    /** The addresses of the hosts that the user has declared permanently gone. */
    readonly gone: readonly string[];
    readonly k0sVersion?: string | undefined;
    readonly allowMke?: boolean | undefined;
    readonly k0sBinary?: string | undefined;
    /** The backup's cluster ID. Without it, nothing is changed. */
    readonly confirm?: string | undefined;
}

export interface RestorePreview {
    readonly backup: BackupFacts;
    readonly plan: RestorePlan;
}

/** `showPreview` receives the plan before the first change. A refusal is a `RefusedError`. */
export async function restore(request: RestoreRequest, showPreview: (preview: RestorePreview) => void): Promise<void> {
    const archive = await readArchive(request.from, request.passphrase);
    await restoreArchive(archive, request, showPreview).finally(() => archive.close());
}

async function restoreArchive(
    archive: Archive,
    request: RestoreRequest,
    showPreview: (preview: RestorePreview) => void,
): Promise<void> {
    const { gone: goneAddresses, k0sVersion, allowMke, confirm } = request;
    const { target, others } = resolveRestoreHosts(request.nodes, request.on, archive, request.k0sBinary);
    const settings = restoredSettings(archive, target.inputs);
    const { backupFiles, inputFiles, requiredPaths, keys } = await selectRestoredFiles(
        archive,
        target.inputs,
        settings.config,
    );
    const invalid = refuseInvalidRequest(request, archive, settings.config);
    if (invalid !== undefined) throw toRefusedError(invalid, UNCHANGED);
    const hosts = { target: { ...target, inputs: { ...target.inputs, files: inputFiles } }, others };
    const staticFacts = { goneAddresses, k0sVersion, allowMke, flags: archive.flags, settings, keys };
    const { openHost, closeAll } = createHostPool();
    const probe = (): Promise<Survey> => surveyHosts(hosts, archive, requiredPaths, openHost);
    const planFor = (survey: Survey, backup: BackupFacts, hasChangedHosts: boolean): RestorePlan => {
        const plan = planRestore({ ...survey, ...staticFacts, backup, hasChangedHosts });
        if (isRefusal(plan)) throw toRefusedError(plan, hasChangedHosts ? "The restore has not finished." : UNCHANGED);
        return plan;
    };
    const archiveWith = (copies: readonly TarEntry[]): Archive => ({
        ...archive,
        files: backupFiles,
        bundles: [...archive.bundles, ...copies],
    });
    try {
        const survey = await probe();
        const { backup, copies } = await findStoredBundles(survey, request.from, openHost);
        const plan = planFor(survey, backup, false);
        const refusal = await refuseInvalidLocalSources(plan, request.k0sBinary !== undefined);
        if (refusal !== undefined) throw toRefusedError(refusal, UNCHANGED);
        await checkHosts(plan, archiveWith(copies.map((copy) => toBundleEntry(copy))), openHost);
        showPreview({ backup, plan });
        if (confirm === undefined) return;
        const replan = async (): Promise<RestorePlan> => planFor(await probe(), backup, true);
        await applyRestore(plan, replan, archiveWith(await downloadBundles(archive, copies, plan)), openHost);
    } finally {
        closeAll();
    }
}

function toRefusedError({ what, evidence, advice = "" }: Refusal, outcomeMessage: string): RefusedError {
    return new RefusedError({
        stage: "planning the restore",
        what,
        evidence,
        advice: adviceText([outcomeMessage, advice]),
    });
}

function refuseInvalidRequest(
    { confirm }: RestoreRequest,
    { facts, config }: Archive,
    restoredConfig: Archive["config"],
): Refusal | undefined {
    if (confirm !== undefined && confirm !== facts.clusterId)
        return {
            ...refuse(`the backup is of cluster ${facts.clusterId}, not ${confirm}`, []),
            advice: "Check --from and --confirm.",
        };
    // `k0sConfig` can add a directory that the backup does not name.
    const directories = [...new Set([config, restoredConfig].flatMap(findEtcdDirectories))];
    if (directories.length === 0) return undefined;
    const what = `k0s.yaml moves etcd's data to ${directories.join(", ")}, where \`k0s restore\` does not write`;
    const advice =
        "Remove etcd's `data-dir` and `wal-dir` from `k0sConfig`, and from k0s.yaml in the archive: unpack it, edit the file and repack it with `tar`.";
    return { ...refuse(what, []), advice };
}
