/** What a controller's restore point and its rollback must know about encryption keys (safety.md 39). */
import { isDeepStrictEqual } from "node:util";
import { countKeyUses, sampleSecrets } from "../../adapters/etcd/stored-values";
import { readRunningConfig } from "../../adapters/kube/local-api-server";
import { bestEffort, checkOrWarn } from "../../basics/best-effort";
import { shortList } from "../../basics/text";
import { listUsedNewKeys } from "../../decide/settings/key-change";
import { parseJsonObject, stringify } from "../../model/raw-object";
import type { SecretSample } from "../../model/recovery/restore";
import { type KeyChange, LOADED_KEY_FILE_PATH } from "../../model/settings/key-change";
import type { SavedFile } from "../../model/settings/restore-point";
import { canReadSecret } from "../health/test-write";
import type { HostContext, HostOperation } from "../operation";
import { commandDeadline } from "../timing";
import { etcdPrefixOf, fingerprintKeys, usesEncryption } from "./server-keys";

/** Bounds the cost of a restart in a cluster with many large Secrets. */
const SAMPLED_SECRETS = 200;

/** Secrets that the controller reads now, and must still read after its restart. Undefined without encryption. */
export async function findReadableSecrets(operation: HostOperation): Promise<SecretSample[] | undefined> {
    const { target, inputs, hostFacts, log } = operation;
    if (!usesEncryption(operation) || hostFacts.status.state !== "responding") return undefined;
    const deadline = commandDeadline();
    const etcdPrefix = etcdPrefixOf(await readRunningConfig(target, deadline));
    const sampling = sampleSecrets({ host: target, dataDir: inputs.dataDir, etcdPrefix }, SAMPLED_SECRETS, deadline);
    const readable: SecretSample[] = [];
    for (const sample of (await checkOrWarn(log, "whether Secrets are readable", sampling)) ?? [])
        if (await canReadSecret(operation, sample)) readable.push(sample);
    return readable;
}

/**
 * Returns the key file that the API server has loaded, if an earlier update has replaced it without a restart. Otherwise
 * keeps the copy in `files` for such a later restart.
 */
export async function findLoadedKeyFile(
    { target, progress: { keyChange, writeWatch } }: HostContext,
    files: readonly SavedFile[],
): Promise<SavedFile[]> {
    // With a watch, this operation has been here before.
    if (keyChange === undefined || writeWatch !== undefined) return [];
    const deadline = commandDeadline();
    if (keyChange.isReplaced) {
        const saved = parseJsonObject((await target.readFile(LOADED_KEY_FILE_PATH, deadline))?.toString());
        const keys = fingerprintKeys(Buffer.from(stringify(saved["base64"] ?? ""), "base64").toString());
        const isLoaded = saved["path"] === keyChange.path && isDeepStrictEqual([...keys], keyChange.before);
        return isLoaded ? [saved as unknown as SavedFile] : [];
    }
    const file = files.find(({ path }) => path === keyChange.path);
    if (file !== undefined) await target.writeFile(LOADED_KEY_FILE_PATH, JSON.stringify(file), 0o600, deadline);
    return [];
}

/** `reason` says why the old keys must not return. */
export type NewKeyUse =
    { readonly result: "unused" } | { readonly result: "used" | "unknown"; readonly reason: string };

export async function findNewKeyUse(host: HostContext, change: KeyChange): Promise<NewKeyUse> {
    if (change.isUsedElsewhere) return { result: "used", reason: "another controller writes with a new key" };
    const used = await readUsedNewKeys(host, change);
    if (used === undefined) return { result: "unknown", reason: "etcd could not show whether a new key is in use" };
    return used.length === 0
        ? { result: "unused" }
        : { result: "used", reason: `values were written with ${shortList(used)}` };
}

/** For the error after a rollback. It reads etcd again, because the API server could write until its restart. */
export async function adviseOnNewKeys(host: HostContext, change: KeyChange | undefined): Promise<string> {
    const used = (change && (await readUsedNewKeys(host, change))) ?? [];
    return used.length === 0 ? "" : ` Values were written with ${shortList(used)}: keep that key in the program.`;
}

async function readUsedNewKeys({ target, inputs }: HostContext, change: KeyChange): Promise<string[] | undefined> {
    const etcd = { host: target, dataDir: inputs.dataDir, etcdPrefix: change.etcdPrefix };
    const configurations = [new Map(change.before), new Map(change.after)];
    const uses = await bestEffort(countKeyUses(etcd, configurations, commandDeadline()));
    return uses && listUsedNewKeys(change, uses);
}
