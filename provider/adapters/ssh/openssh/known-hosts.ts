import { existsSync, statSync } from "node:fs";
import type { Deadline } from "../../../basics/deadline";
import { adviceText, ConnectionError } from "../../../basics/errors";
import { fingerprintOf, type HostKey, KEY_TYPES } from "../host-key";
import { expandHome, type HostConfig } from "./config";
import { USE_CLIENT_ADVICE, WITHOUT_CERTIFICATE } from "../unused-certificate";
import { configError, runTool, summarizeStderr } from "./tool";

interface KnownHostsEntry extends HostKey {
    /** `@revoked` or `@cert-authority`. */
    readonly marker: string | undefined;
    readonly file: string;
}

/** What the known_hosts files record for one host. pulumi-mke never writes to these files. */
export class KnownHost {
    private readonly keys: readonly KnownHostsEntry[];

    constructor(
        private readonly config: HostConfig,
        private readonly name: string,
        private readonly entries: readonly KnownHostsEntry[],
        /**
         * The entries for plain `c1`, if `name` is `[c1]:2222`. They may describe a different SSH server on port 22. So
         * a key that matches is accepted, but a key that differs is not reported as a mismatch.
         */
        private readonly entriesWithoutPort: readonly KnownHostsEntry[],
    ) {
        this.keys = entries.filter(({ marker, type }) => marker === undefined && KEY_TYPES.includes(type));
    }

    /** The recorded key types, best first; undefined if the host has no entry. */
    get types(): readonly string[] | undefined {
        return this.keys.length === 0
            ? undefined
            : KEY_TYPES.filter((type) => this.keys.some((key) => key.type === type));
    }

    /** True if a certificate authority is listed for the host. Only `ssh` can verify its certificates. */
    get hasAuthority(): boolean {
        return [...this.entries, ...this.entriesWithoutPort].some(({ marker }) => marker === "@cert-authority");
    }

    /** Returns an error if known_hosts rejects the key that the host presented. */
    errorForKey({ type, fingerprint }: HostKey): ConnectionError | undefined {
        const revoked = this.entries.find((entry) => entry.marker === "@revoked" && entry.fingerprint === fingerprint);
        if (revoked !== undefined) {
            return new ConnectionError({
                kind: "host-key",
                stage: "connecting",
                host: this.config.alias,
                what: `the host key ${type} ${fingerprint} is revoked in ${revoked.file}`,
                advice: "Give the machine a new host key.",
            });
        }
        if (this.keys.length === 0)
            return this.isKnownWithoutPort(fingerprint) ? undefined : this.errorForUnknownHost();
        const sameType = this.keys.filter((key) => key.type === type);
        // A key of an unrecorded type is accepted. dial.ts normally requests only the recorded types. It requests other
        // types only if an earlier connection saved the host's key, and then it has already compared the two keys.
        const isAccepted = sameType.length === 0 || sameType.some((key) => key.fingerprint === fingerprint);
        return isAccepted ? undefined : this.mismatchError(`${type} ${fingerprint}`);
    }

    mismatchError(presented: string): ConnectionError {
        const files = [...new Set(this.keys.map(({ file }) => file))].join(", ");
        return new ConnectionError({
            kind: "host-key",
            stage: "connecting",
            host: this.config.alias,
            what: `the host key does not match the entry for ${this.name} in ${files}: the host presented ${presented}`,
            advice: adviceText([
                "If the machine has a new key, replace that entry (see `ssh-keygen -R`) or set `connection.hostKey`.",
                "Otherwise, stop: this may be a man-in-the-middle attack.",
            ]),
        });
    }

    private isKnownWithoutPort(fingerprint: string): boolean {
        const markers = this.entriesWithoutPort
            .filter((entry) => entry.fingerprint === fingerprint)
            .map(({ marker }) => marker);
        return markers.includes(undefined) && !markers.includes("@revoked");
    }

    /** Not `host-key`: a missing entry is no evidence of a different machine. */
    private errorForUnknownHost(): ConnectionError | undefined {
        const { alias, strictHostKeyChecking: strict } = this.config;
        const hasAuthority = this.entries.some(({ marker }) => marker === "@cert-authority");
        // `ssh -G` prints StrictHostKeyChecking=yes as "true". With "ask", an unknown host is accepted unless
        // known_hosts expects a host certificate, which pulumi-mke cannot verify.
        const rejectsUnknownHost = strict === "true" || (hasAuthority && strict === "ask");
        if (!rejectsUnknownHost) return undefined;
        const reason = hasAuthority
            ? "the built-in client cannot verify host certificates (@cert-authority)"
            : "StrictHostKeyChecking is yes";
        const advice =
            "Add the host's key to known_hosts, set `connection.hostKey`, or use `StrictHostKeyChecking accept-new`.";
        return new ConnectionError({
            stage: "connecting",
            host: alias,
            what: `known_hosts has no key for ${this.name}, and ${reason}`,
            advice,
            ...(hasAuthority && { advice: [USE_CLIENT_ADVICE, WITHOUT_CERTIFICATE, advice], isHardened: true }),
            kind: "no-access",
        });
    }
}

/** Like OpenSSH, falls back to the name without its port if the host has no key under [name]:port. */
export async function readKnownHost(config: HostConfig, deadline: Deadline): Promise<KnownHost> {
    const { hostName, port, hostKeyAlias } = config;
    const name = hostKeyAlias ?? (port === 22 ? hostName : `[${hostName}]:${port}`);
    const entries = await findEntries(name, config, deadline);
    // `@revoked` and `@cert-authority` entries do not count as keys of the host.
    const shouldTryWithoutPort =
        hostKeyAlias === undefined && port !== 22 && entries.every(({ marker }) => marker !== undefined);
    const entriesWithoutPort = shouldTryWithoutPort ? await findEntries(hostName, config, deadline) : [];
    return new KnownHost(config, name, entries, entriesWithoutPort);
}

/** `ssh-keygen -F` does the matching, which covers hashed names, wildcards and negations. */
async function findEntries(
    name: string,
    { alias, knownHostsFiles }: HostConfig,
    deadline: Deadline,
): Promise<KnownHostsEntry[]> {
    const entries = existingFiles(knownHostsFiles).map(async (file) => {
        const { exitCode, stdout, stderr } = await runTool("ssh-keygen", ["-F", name, "-f", file], alias, deadline);
        // Exit code 1 means "not found".
        if (exitCode > 1)
            throw configError(alias, `cannot search ${file}: ${summarizeStderr(stderr)}`, "Make the file readable.");
        const lines = stdout.split("\n").filter((line) => line.trim() !== "" && !line.startsWith("#"));
        return lines.map((line) => parseEntry(line, file));
    });
    return (await Promise.all(entries)).flat();
}

function parseEntry(line: string, file: string): KnownHostsEntry {
    const fields = line.trim().split(/\s+/);
    const marker = fields[0]?.startsWith("@") === true ? fields.shift() : undefined;
    const [, type = "", key = ""] = fields;
    return { marker, file, type, fingerprint: fingerprintOf(Buffer.from(key, "base64")) };
}

/**
 * `ssh -G` does not quote paths that contain spaces, so every run of consecutive words is a candidate. For the list
 * "/my hosts", the candidates are "/my", "/my hosts" and "hosts".
 */
function existingFiles(list: string): string[] {
    const words = list.split(" ");
    const candidates = new Set<string>();
    for (let start = 0; start < words.length; start += 1) {
        for (let end = start + 1; end <= words.length; end += 1)
            candidates.add(expandHome(words.slice(start, end).join(" ")));
    }
    return [...candidates].filter((path) => existsSync(path) && statSync(path).isFile());
}
