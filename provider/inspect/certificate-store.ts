/**
 * Keeps the kubeconfigs' certificates and private keys in etcd. Encryption at rest covers only what the API server
 * writes, so the entries are encrypted here, with a key that every controller can derive from its `sa.key`.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import type { Etcd, StoredEtcdValue } from "../adapters/etcd";
import { bestEffort } from "../basics/best-effort";
import type { Deadline } from "../basics/deadline";
import { reasonOf } from "../basics/errors";
import { formatMessage } from "../basics/message";
import type { ClusterConnection } from "../cluster/helper";

const DIRECTORY = "encrypted-kubeconfigs/";
/** 0.16.0 stores plain text here, and overwrites what it cannot parse. */
const PLAIN_DIRECTORY = "kubeconfigs/";
const CIPHER = "aes-256-gcm";
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export interface StoreOptions {
    readonly skipWrites: boolean;
    readonly deadline: Deadline;
    readonly warn: (text: string) => void;
}

export class CertificateStore {
    private constructor(
        private readonly etcd: Etcd,
        /** Undefined if the controller has lost its `sa.key`. */
        private readonly key: Buffer | undefined,
    ) {}

    /** Encrypts any entries in plain text. A full etcd or a lost `sa.key` only warns, because this run may be the repair. */
    static async open(
        cluster: ClusterConnection,
        { skipWrites, deadline, warn }: StoreOptions,
    ): Promise<CertificateStore> {
        const { helperController, helperControllerFacts, etcd } = cluster;
        const path = `${helperControllerFacts.dataDir}/pki/sa.key`;
        // An administrator's copy of the file may have other line endings.
        const secret = (await helperController.readFile(path, deadline))?.toString().replace(/\s/g, "");
        if (!secret) {
            warn(
                formatMessage({
                    what: "the kubeconfig's certificate may change with each run",
                    evidence: `${path}, which encrypts it in etcd, is missing or empty on ${helperController.address}`,
                    advice: "Copy that file from another controller or a backup.",
                }),
            );
            return new CertificateStore(etcd, undefined);
        }
        const key = Buffer.from(hkdfSync("sha256", secret, "", "pulumi-mke kubeconfigs", KEY_BYTES));
        const store = new CertificateStore(etcd, key);
        if (!skipWrites)
            await bestEffort(store.encryptPlainEntries(), (error) =>
                warn(
                    formatMessage({
                        what: "etcd may keep a kubeconfig's private key in plain text until a later run",
                        evidence: reasonOf(error),
                    }),
                ),
            );
        return store;
    }

    /** `content` is undefined if there is none, or it cannot be decrypted. `entry` is what `replace` expects. */
    async read(name: string): Promise<{ content: string | undefined; entry: StoredEtcdValue | undefined }> {
        // In this order, an entry is found although another client encrypts it meanwhile.
        const plain = await this.etcd.getValue(PLAIN_DIRECTORY + name);
        const entry = await this.etcd.getValue(DIRECTORY + name);
        return { content: this.decrypt(name, entry) ?? plain?.content, entry };
    }

    /** Returns false if another client has changed the entry. Stores nothing without a key. */
    async replace(name: string, content: string, entry: StoredEtcdValue | undefined): Promise<boolean> {
        if (this.key === undefined) return true;
        const nonce = randomBytes(NONCE_BYTES);
        const cipher = createCipheriv(CIPHER, this.key, nonce).setAAD(Buffer.from(name));
        const encrypted = Buffer.concat([nonce, cipher.update(content), cipher.final(), cipher.getAuthTag()]);
        return this.etcd.compareAndSwap(DIRECTORY + name, encrypted.toString("base64"), entry);
    }

    /** Includes the entries that no program asks for any more, because their certificates are still valid. */
    private async encryptPlainEntries(): Promise<void> {
        for (const name of await this.etcd.listNames(PLAIN_DIRECTORY)) {
            const { content, entry } = await this.read(name);
            // A conflict means that another client has just stored an encrypted entry.
            if (content !== undefined) await this.replace(name, content, entry);
            await this.etcd.deleteValue(PLAIN_DIRECTORY + name);
        }
    }

    /** The name is authenticated, so that one user's entry cannot stand in for another's. */
    private decrypt(name: string, entry: StoredEtcdValue | undefined): string | undefined {
        if (this.key === undefined || entry === undefined) return undefined;
        const bytes = Buffer.from(entry.content, "base64");
        try {
            const nonce = bytes.subarray(0, NONCE_BYTES);
            const cipher = createDecipheriv(CIPHER, this.key, nonce, { authTagLength: TAG_BYTES });
            cipher.setAAD(Buffer.from(name)).setAuthTag(bytes.subarray(-TAG_BYTES));
            return Buffer.concat([cipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), cipher.final()]).toString();
        } catch {
            return undefined;
        }
    }
}
