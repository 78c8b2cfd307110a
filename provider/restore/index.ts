/**
 * Restores a backup as a cluster of one controller (safety.md 33). This is deliberately not a resource, because Pulumi
 * could run a resource's restore again.
 */
import { type Archive, readArchive } from "../adapters/backup/archive";
import { restoredSettings } from "../adapters/backup/settings";
import { etcdDirectoriesIn } from "../adapters/k0s/host-parts";
import { newHosts } from "../adapters/ssh/pool";
import { RefusedError } from "../basics/errors";
import { planRestore, type RestorePlan } from "../decide/plans/plan-restore";
import { isRefusal, type Refusal, refuse } from "../decide/plans/refusal";
import type { BackupFacts } from "../model/restore";
import { apply, checkHosts } from "./apply";
import { restoredFiles } from "./files";
import { type StackNode, restoreHosts } from "./hosts";
import { refuseInvalidLocalSources } from "./sources";
import { survey } from "./survey";

const UNCHANGED = "Nothing was changed.";

export interface RestoreRequest {
    readonly nodes: readonly StackNode[];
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

/** `show` receives the plan before the first change. A refusal is a `RefusedError`. */
export async function restore(request: RestoreRequest, show: (preview: RestorePreview) => void): Promise<void> {
    const archive = await readArchive(request.from, request.passphrase);
    await restoreArchive(archive, request, show).finally(() => archive.close());
}

async function restoreArchive(
    read: Archive,
    request: RestoreRequest,
    show: (preview: RestorePreview) => void,
): Promise<void> {
    const { gone, k0sVersion, allowMke, confirm } = request;
    const { target, others } = restoreHosts(request.nodes, request.on, read, request.k0sBinary);
    const settings = restoredSettings(read, target.inputs);
    const { archived, given, required, keys } = await restoredFiles(read, target.inputs, settings.config);
    const archive = { ...read, files: archived };
    const hosts = { target: { ...target, inputs: { ...target.inputs, files: given } }, others };
    const known = { gone, k0sVersion, allowMke, flags: archive.flags, settings, keys };
    const { openHost, closeAll } = newHosts();
    const decide = async (outcome: string): Promise<RestorePlan> => {
        const plan =
            refuseInvalidRequest(request, archive) ??
            planRestore({ ...(await survey(hosts, archive, required, openHost)), ...known });
        if (isRefusal(plan)) throw refusedRestore(plan, outcome);
        return plan;
    };
    try {
        const plan = await decide(UNCHANGED);
        const refusal = await refuseInvalidLocalSources(plan, request.k0sBinary !== undefined);
        if (refusal !== undefined) throw refusedRestore(refusal, UNCHANGED);
        await checkHosts(plan, archive, openHost);
        show({ backup: archive.facts, plan });
        if (confirm !== undefined) await apply(plan, () => decide("The restore has not finished."), archive, openHost);
    } finally {
        closeAll();
    }
}

function refusedRestore({ what, evidence, advice = "" }: Refusal, outcome: string): RefusedError {
    const output = evidence.join("\n");
    return new RefusedError({ stage: "planning the restore", what, output, advice: `${outcome} ${advice}`.trim() });
}

function refuseInvalidRequest({ confirm }: RestoreRequest, { facts, config }: Archive): Refusal | undefined {
    if (confirm !== undefined && confirm !== facts.clusterId)
        return {
            ...refuse(`the backup is of cluster ${facts.clusterId}, not ${confirm}`, []),
            advice: "Check --from and --confirm.",
        };
    const directories = etcdDirectoriesIn(config);
    if (directories.length === 0) return undefined;
    return refuse(
        `the backup's k0s.yaml moves etcd's data to ${directories.join(", ")}, where \`k0s restore\` does not write`,
        [],
    );
}
