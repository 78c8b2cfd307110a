import { CommandError } from "../../basics/errors";

/** How often a key may occur in the output of `scripts/probe.sh`, which inspects a host. */
type Cardinality = "once" | "maybe" | "many";

const KEY_CARDINALITY: Readonly<Record<string, Cardinality>> = {
    format: "once",
    "machine-id": "once",
    "boot-id": "maybe",
    "cloud-init": "maybe",
    "host-name": "once",
    address: "many",
    "public-address": "many",
    "os-release-b64": "maybe",
    arch: "once",
    cpus: "once",
    "memory-kib": "once",
    cgroup: "once",
    "disk-free-kib": "once",
    clock: "once",
    selinux: "once",
    "selinux-tool-missing": "many",
    "selinux-policy": "maybe",
    init: "once",
    "unit-controller": "maybe",
    "unit-controller-command-b64": "maybe",
    "unit-worker": "maybe",
    "unit-worker-command-b64": "maybe",
    "status-silent": "maybe",
    "status-role": "maybe",
    "status-workloads": "maybe",
    "status-single-node": "maybe",
    "status-version": "maybe",
    "status-data-dir": "maybe",
    "status-kubelet-root-dir": "maybe",
    "status-invocation-id": "maybe",
    process: "many",
    "binary-path": "maybe",
    "binary-version": "maybe",
    "start-config-newer": "maybe",
    "start-token": "maybe",
    "start-token-unloaded": "maybe",
    "start-fault": "many",
    "start-pid": "maybe",
    "start-version": "maybe",
    "running-command-b64": "maybe",
    "run-lock": "once",
    "ca-pki-b64": "maybe",
    "ca-etcd-b64": "maybe",
    "server-cert-b64": "maybe",
    "ca-kubelet-b64": "maybe",
    "data-dir": "once",
    pki: "once",
    "etcd-member": "once",
    "etcd-database": "once",
    "etcd-log-b64": "maybe",
    "k0s-config-b64": "maybe",
    "kubelet-conf": "once",
    "api-server": "maybe",
    "data-entries-b64": "maybe",
    "kubelet-entries-b64": "maybe",
    "token-file": "once",
    "marker-b64": "maybe",
    environment: "maybe",
    file: "many",
    "drop-in": "many",
    manifest: "many",
    "router-config-b64": "maybe",
    "router-gateway": "many",
    "router-route": "many",
    "k0sctl-lock": "many",
    end: "once",
};

const KEYS: readonly string[] = Object.keys(KEY_CARDINALITY);

/**
 * The output of `scripts/probe.sh`, parsed from `key<TAB>value` lines. An unknown key is an error, and so is a key that
 * occurs more or less often than `KEY_CARDINALITY` allows.
 */
export class ProbeRecord {
    private constructor(
        readonly address: string,
        private readonly values: ReadonlyMap<string, readonly string[]>,
    ) {}

    /** `requiredKeys` limits the keys that must be present. */
    static parse(output: string, address: string, requiredKeys = KEYS): ProbeRecord {
        const values = new Map<string, string[]>();
        const record = new ProbeRecord(address, values);
        for (const line of output.split("\n").filter((text) => text !== "")) {
            const tabIndex = line.indexOf("\t");
            const key = line.slice(0, Math.max(0, tabIndex));
            if (!Object.hasOwn(KEY_CARDINALITY, key))
                throw record.malformedOutputError(`the line "${line.slice(0, 60)}"`);
            values.getOrInsert(key, []).push(line.slice(tabIndex + 1));
        }
        for (const key of KEYS) {
            const cardinality = KEY_CARDINALITY[key];
            const occurrences = values.get(key)?.length ?? 0;
            if (cardinality === "once" && occurrences === 0 && requiredKeys.includes(key))
                throw record.malformedOutputError(`no ${key}`);
            if (cardinality !== "many" && occurrences > 1)
                throw record.malformedOutputError(`${key} ${occurrences} times`);
        }
        return record;
    }

    required(key: string): string {
        const value = this.optional(key);
        if (value === undefined) throw this.malformedOutputError(`no ${key}`);
        return value;
    }

    optional(key: string): string | undefined {
        return this.values.get(key)?.[0];
    }

    all(key: string): readonly string[] {
        return this.values.get(key) ?? [];
    }

    number(key: string): number {
        const text = this.required(key);
        if (!/^\d+$/.test(text)) throw this.malformedOutputError(`${key} "${text}"`);
        return Number(text);
    }

    oneOf<T extends string>(key: string, allowed: readonly T[]): T {
        const value = this.required(key);
        const match = allowed.find((candidate) => candidate === value);
        if (match === undefined) throw this.malformedOutputError(`${key} "${value}"`);
        return match;
    }

    boolean(key: string): boolean {
        return this.oneOf(key, ["yes", "no"]) === "yes";
    }

    /**
     * Decodes a file that the probe read. Returns undefined if it is absent, and an empty buffer if it is unreadable.
     */
    base64(key: string): Buffer | undefined {
        const text = this.optional(key);
        if (text === undefined) return undefined;
        if (!/^[A-Za-z0-9+/]*={0,2}$/.test(text)) throw this.malformedOutputError(`${key} is not base64`);
        return Buffer.from(text, "base64");
    }

    malformedOutputError(problem: string): CommandError {
        return new CommandError({
            stage: "probing",
            host: this.address,
            what: `unexpected output from the host probe: ${problem}`,
            advice: "Please report it, with the operating system of the host.",
        });
    }
}
