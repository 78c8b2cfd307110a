/** What a controller's restore point and its rollback must know about encryption keys (safety.md 39). */
import { countKeyUses, sampleSecrets } from "../../adapters/etcd/stored-values";
import { readRunningConfig } from "../../adapters/kube/local-api-server";
import { bestEffort, checkOrWarn } from "../../basics/best-effort";
import { shortList } from "../../basics/text";
import { encryptionFileOf } from "../../decide/declared/config";
import { listUsedNewKeys } from "../../decide/settings/key-change";
import type { SecretSample } from "../../model/recovery/restore";
import { listPatterns } from "../../model/settings/encryption";
import type { KeyChange } from "../../model/settings/key-change";
import { canReadSecret } from "../health/test-write";
import type { HostContext, HostOperation } from "../operation";
import { commandDeadline } from "../timing";
import { etcdPrefixOf } from "./server-keys";

/** Bounds the cost of a restart in a cluster with many large Secrets. */
const SAMPLED_SECRETS = 200;

/** Secrets that the controller reads now, and must still read after its restart. Undefined without encryption. */
export async function findReadableSecrets(operation: HostOperation): Promise<SecretSample[] | undefined> {
    const { target, inputs, cluster, hostFacts, progress, log } = operation;
    const isEncrypted = [inputs.k0sConfig, cluster.config].some((config) => encryptionFileOf(config) !== "");
    if ((!isEncrypted && progress.keyChange === undefined) || hostFacts.status.state !== "responding") return undefined;
    const deadline = commandDeadline();
    const etcdPrefix = etcdPrefixOf(await readRunningConfig(target, deadline));
    const sampling = sampleSecrets({ host: target, dataDir: inputs.dataDir, etcdPrefix }, SAMPLED_SECRETS, deadline);
    const readable: SecretSample[] = [];
    for (const sample of (await checkOrWarn(log, "whether Secrets are readable", sampling)) ?? [])
        if (await canReadSecret(operation, sample)) readable.push(sample);
    return readable;
}

/** Why the old keys must not return. Undefined if no stored value and no other controller needs a new key. */
export async function findReasonToKeepKeys(host: HostContext, change: KeyChange): Promise<string | undefined> {
    if (change.isUsedElsewhere) return "another controller writes with a new key";
    const used = await readUsedNewKeys(host, change);
    if (used === undefined) return "etcd could not show whether a new key is in use";
    return used.length === 0 ? undefined : `values were written with ${shortList(used)}`;
}

/** For the error after a rollback. It reads etcd again, because the API server could write until its restart. */
export async function adviseOnNewKeys(host: HostContext, change: KeyChange | undefined): Promise<string> {
    const used = (change && (await readUsedNewKeys(host, change))) ?? [];
    return used.length === 0 ? "" : ` Values were written with ${shortList(used)}: keep that key in the program.`;
}

async function readUsedNewKeys({ target, inputs }: HostContext, change: KeyChange): Promise<string[] | undefined> {
    const etcd = { host: target, dataDir: inputs.dataDir, etcdPrefix: change.etcdPrefix };
    const patterns = listPatterns(new Map(change.before), new Map(change.after));
    const uses = await bestEffort(countKeyUses(etcd, patterns, commandDeadline()));
    return uses && listUsedNewKeys(change, uses);
}
