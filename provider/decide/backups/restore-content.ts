/**
 * Checks that run before a backup is restored on a host, the "target". The target needs enough disk space, the files
 * that k0s.yaml refers to, and the keys that decrypt the backup's Secrets.
 *
 * The keys are in the API server's EncryptionConfiguration file, which has two possible sources: the backup
 * (`keys.backup`) and the target's `files` input (`keys.inputs`). The backup's file takes precedence.
 */
import { formatMessage } from "../../basics/message";
import { formatList } from "../../basics/text";
import { keysForResource } from "../../model/settings/encryption";
import type { SecretSample } from "../../model/recovery/restore";
import { preflightFor, preflightProblems } from "../host/preflight";
import { type Refusal, refuse } from "../plans/refusal";
import { hasRestoreBegun, isDeletedByReset, survivingControllers } from "./restore-hosts";
import type { RestoreSituation } from "./restore-types";

const MIB = 2 ** 20;
/** Extra disk space for etcd's preallocated write-ahead log and the executables that k0s extracts. */
const RESERVE_MIB = 512;

/**
 * `k0s restore` needs disk space for the uploaded archive, the snapshot and the new database at once. In a resumed
 * restore, those files may already count as used.
 */
function describeLowDiskSpace(situation: RestoreSituation): string | undefined {
    const { host, inputs } = situation.target;
    // Sizes in bytes of the etcd snapshot, the container image bundles and the compressed archive.
    const { database, bundles, upload } = situation.backup.sizes;
    const neededMiB = Math.ceil(Math.max(upload + 2 * database, database + bundles) / MIB) + RESERVE_MIB;
    if (inputs.preflight.minDiskMiB === false || host.diskFreeMiB >= neededMiB) return undefined;
    return `the restore needs ${neededMiB} MiB in ${inputs.dataDir} on ${inputs.host}, and ${host.diskFreeMiB} MiB are free`;
}

export function refuseLowDiskSpace(situation: RestoreSituation): Refusal | undefined {
    const what = describeLowDiskSpace(situation);
    if (what === undefined || hasRestoreBegun(situation)) return undefined;
    return { ...refuse(what, []), advice: "Free up space there, or restore on another host." };
}

/** The thresholds that the target misses, for a plan that they have not refused. */
export function thresholdWarnings(situation: RestoreSituation, version: string): string[] {
    const { host, inputs } = situation.target;
    const problems = preflightProblems(host, preflightFor(inputs, version), inputs.role);
    return [
        ...problems.map((problem) => `${inputs.host} misses a \`preflight\` threshold: ${problem}`),
        describeLowDiskSpace(situation) ?? [],
    ].flat();
}

/**
 * Refuses if k0s.yaml requires a file that the target will lack. Skipped with a `beforeAdd` hook, which may create it.
 */
export function refuseMissingFiles(situation: RestoreSituation): Refusal | undefined {
    const { target, requiredFiles } = situation;
    // If the target is still a controller of the old cluster, the restore first stops and resets ("fences") it. That
    // deletes the files in its data directory and the files that pulumi-mke created.
    const willBeReset = survivingControllers(situation).includes(target);
    const missing = requiredFiles
        .filter(({ path, exists }) => !exists || (willBeReset && isDeletedByReset(target.host, path)))
        .map(({ path }) => path);
    if (missing.length === 0 || target.inputs.hooks.beforeAdd.length > 0) return undefined;
    return {
        ...refuse(`k0s.yaml requires files that the backup does not contain: ${formatList(missing)}`, []),
        advice: `Provide them in \`files\` of ${target.inputs.host}, with the content that they had when the backup was taken.`,
    };
}

/** Refuses if the backup has no EncryptionConfiguration, and the one in the inputs cannot decrypt all its Secrets. */
export function refuseMissingEncryptionKeys(situation: RestoreSituation): Refusal | undefined {
    const { keys } = situation;
    if (keys === undefined || keys.backup !== undefined) return undefined;
    const missingKeys = findUnreadableSecrets(situation).map(({ key }) => key);
    if (missingKeys.length === 0) return undefined;
    return {
        ...refuse(
            `the backup's Secrets are stored with ${formatList(missingKeys)}, which ${keys.path} in \`files\` lacks`,
            [],
        ),
        advice: "Add the keys and providers that the cluster used when the backup was taken.",
    };
}

export function readableSecrets(situation: RestoreSituation): SecretSample[] {
    const unreadableSecrets = findUnreadableSecrets(situation);
    return situation.backup.secrets.filter((secret) => !unreadableSecrets.includes(secret));
}

export function encryptionKeyWarnings(situation: RestoreSituation): string[] {
    const { keys } = situation;
    if (keys === undefined) return [];
    const overrideWarning = formatMessage({
        what: `${keys.path} differs from the backup's, which is used`,
        advice: "Before `pulumi up`, put the backup's keys first in the program's file.",
    });
    return [
        // `isOverridden`: both sources provide the file, with different content.
        ...(keys.isOverridden ? [overrideWarning] : []),
        ...findUnreadableSecrets(situation).map(
            ({ namespace, name, key }) =>
                `the backup's ${keys.path} lacks ${key}, so Secrets such as ${namespace}/${name} cannot be read`,
        ),
    ];
}

/** `backup.secrets` has one sample Secret per encryption key in use. Returns the samples whose key will be missing. */
function findUnreadableSecrets({ keys, backup }: RestoreSituation): SecretSample[] {
    const effectiveKeys = keys?.backup ?? keys?.inputs;
    if (effectiveKeys === undefined) return [];
    // A sample has its key's name only up to the first colon.
    return backup.secrets.filter(
        ({ key }) => !keysForResource(effectiveKeys, "secrets").some(({ name }) => `${name}:`.startsWith(`${key}:`)),
    );
}
