/** Reads the encryption keys that the controllers have on disk, and those that their API servers use. */
import type { HostView } from "../../adapters/host";
import { parseEncryptionKeys } from "../../adapters/k0s/encryption";
import { tryParseK0sYaml } from "../../adapters/k0s/yaml";
import { readRunningConfig } from "../../adapters/kube/local-api-server";
import type { Deadline } from "../../basics/deadline";
import { sha256Hex } from "../../basics/hash";
import { readStartupConfig } from "../../cluster/startup-config";
import { encryptionFileOf } from "../../decide/declared/config";
import { findLoadedKeys } from "../../decide/settings/key-change";
import { findKeyFileProblems, isUsableKey, type KeyFileFlags } from "../../decide/settings/key-file";
import { objectAt, stringify } from "../../model/raw-object";
import type { EncryptionKey, EncryptionKeys } from "../../model/settings/encryption";
import type { ServerKeys } from "../../model/settings/key-change";
import { effectiveArg } from "../../model/settings/raw-args";
import type { HostContext, HostOperation } from "../operation";

/** k0s writes this file each time that it starts the API server. */
const PID_FILE = "/run/k0s/kube-apiserver.pid";

/** Needs no I/O. `config` is a new k0s.yaml. */
export function usesEncryption({ kind, inputs, cluster }: HostOperation, config?: unknown): boolean {
    return (
        kind === "controller" && [config, inputs.k0sConfig, cluster.config].some((one) => encryptionFileOf(one) !== "")
    );
}

export interface KeyFile {
    /** "" without encryption. */
    readonly path: string;
    readonly text: string | undefined;
}

export async function readKeyFile(host: HostView, config: unknown, deadline: Deadline): Promise<KeyFile> {
    const path = encryptionFileOf(config);
    return { path, text: path === "" ? "" : (await host.readFile(path, deadline))?.toString() };
}

/** Hashes the key material, so that the result can be stored in the marker. */
export function fingerprintKeys(text: string, includes = (_key: EncryptionKey): boolean => true): EncryptionKeys {
    const fileHash = sha256Hex(text);
    return new Map(
        [...parseEncryptionKeys(text)].map(([pattern, keys]) => [
            pattern,
            keys.filter(includes).map(({ name, secret }) => ({
                name,
                fileHash,
                ...(secret !== undefined && { secret: sha256Hex(secret) }),
            })),
        ]),
    );
}

export function etcdPrefixOf(config: unknown): string {
    return apiArgOf(config, "etcd-prefix") || "/registry";
}

function apiArgOf(config: unknown, name: string): string {
    return stringify(effectiveArg(objectAt(config, "spec", "api"), name) ?? "");
}

/** `startedAt` is set if the API server runs with a key file. `assumed` stands in for a file that is missing. */
export async function readServerKeys(
    { target, hostFacts }: HostContext,
    { name, assumed }: { readonly name: string; readonly assumed: EncryptionKeys },
    deadline: Deadline,
): Promise<ServerKeys & { readonly startedAt?: number }> {
    const running = hostFacts.status.state === "responding" ? await readRunningConfig(target, deadline) : undefined;
    const config = running ?? (await readStartupConfig(target, deadline)).config;
    const { path, text } = await readKeyFile(target, config, deadline);
    const onDisk = text === undefined ? assumed : fingerprintKeys(text);
    if (hostFacts.status.state !== "responding") return { name, onDisk, loaded: [] };
    if (path === "") return { name, onDisk, loaded: [onDisk] };
    // A server that has rejected a reloaded file still runs with earlier keys.
    if (
        text !== undefined &&
        reloadsKeys(config) &&
        findKeyFileProblems(tryParseK0sYaml(text), keyFileFlagsOf(config)).length > 0
    )
        return { name, onDisk: fingerprintKeys(text, isUsableKey), loaded: undefined };
    const [modifiedAt, startedAt] = (await target.assets.statFiles([path, PID_FILE], deadline)).map(
        ({ kind, sizeAndMtime }) => (kind === "file" ? Number(sizeAndMtime?.split(" ")[1]) : undefined),
    );
    if (startedAt === undefined) return { name, onDisk, loaded: undefined };
    const loaded = findLoadedKeys({
        onDisk,
        modifiedAt: modifiedAt ?? Infinity,
        startedAt,
        now: hostFacts.clock,
        reloadsAutomatically: reloadsKeys(config),
        record: hostFacts.marker?.loadedKeys,
    });
    return { name, onDisk, loaded, startedAt };
}

/** A flag counts if one of these k0s.yaml documents sets it. */
export function keyFileFlagsOf(...configs: readonly unknown[]): KeyFileFlags {
    return {
        reloadsAutomatically: configs.some(reloadsKeys),
        // The gate can be set in `spec.featureGates`, `extraArgs` or `rawArgs`.
        enablesKmsV1: stringify(configs).includes("KMSv1"),
    };
}

export function reloadsKeys(config: unknown): boolean {
    return /^(1|t|true)$/i.test(apiArgOf(config, "encryption-provider-config-automatic-reload"));
}
