/** Encryption at rest: which key each Secret was written with, and which API server can read it. */
import { findEncryptionConfigPath, parseEncryptionKeys } from "../../../../provider/adapters/k0s/encryption";
import {
    type EncryptionKey,
    hasKey,
    IDENTITY_PROVIDER,
    keysForResource,
} from "../../../../provider/model/settings/encryption";
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import type { ControllerDaemon } from "./controller";

const PID_FILE = "/run/k0s/kube-apiserver.pid";
/** A KMS provider with this in its file reaches a plugin that cannot decrypt. */
export const BROKEN_KMS_SOCKET = "unix:///run/other-kms.sock";

/** Kubernetes stores these in plain text, whatever its EncryptionConfiguration says. */
const INTERNAL_VALUES = ["masterleases/10.0.0.1", "peerserverleases/apiserver-a", "ranges/servicenodeports"].map(
    (path) => ({ key: Buffer.from(`/registry/${path}`), value: Buffer.from("k8s\0content") }),
);

const pathOf = ({ metadata }: KubeObject) => `/registry/secrets/${metadata.namespace ?? ""}/${metadata.name}`;

/** The API server reads its file once, when it starts. */
export function loadKeys(daemon: ControllerDaemon): void {
    const path = findEncryptionConfigPath(daemon.config.raw);
    daemon.keyFile = daemon.host.files.text(path ?? "") ?? "";
    if (path !== undefined) daemon.host.files.write(PID_FILE, "1\n");
}

export class SecretEncryption {
    private readonly keyByPath = new Map<string, EncryptionKey>();

    constructor(private readonly cluster: SimCluster) {}

    /** By default, the Secret was written through the first API server. */
    onWritten(secret: KubeObject, writer = [...this.cluster.daemons].find(({ isApiRunning }) => isApiRunning)): void {
        const [key] = keysForResource(parseEncryptionKeys(writer?.keyFile ?? ""), "secrets");
        this.keyByPath.set(pathOf(secret), key ?? { name: IDENTITY_PROVIDER });
    }

    /** The API server's error, if it cannot decrypt the Secret. */
    findReadError({ keyFile }: ControllerDaemon, secret: KubeObject): string | undefined {
        const key = this.keyByPath.get(pathOf(secret));
        if (key === undefined) return undefined;
        if (key.name.startsWith("kms:") && keyFile.includes(BROKEN_KMS_SOCKET)) return "failed to decrypt DEK";
        return hasKey(parseEncryptionKeys(keyFile), "secrets", key) ? undefined : "no matching prefix found";
    }

    /** The line that an API server logs while it cannot fill its cache of Secrets, and so does not become ready. */
    findCacheError(daemon: ControllerDaemon): string | undefined {
        for (const secret of this.cluster.store.list(RESOURCES.secrets)) {
            const error = this.findReadError(daemon, secret);
            if (error === undefined) continue;
            const text = `cacher (secrets): unexpected ListAndWatch error: unable to transform key \\"${pathOf(secret)}\\": ${error}`;
            return `level=info msg="E0101 00:00:00.000000 1 cacher.go:482] ${text}" component=kube-apiserver stream=stderr`;
        }
        return undefined;
    }

    /** The API servers' own values and the Secrets as etcd has them, in its order. */
    listStored(): { readonly key: Buffer; readonly value: Buffer }[] {
        const secrets = this.cluster.store.list(RESOURCES.secrets).map((secret) => {
            const { name = IDENTITY_PROVIDER } = this.keyByPath.get(pathOf(secret)) ?? {};
            const prefix = name === IDENTITY_PROVIDER ? "k8s\0" : `k8s:enc:${name.replace(":", ":v1:")}:`;
            return { key: Buffer.from(pathOf(secret)), value: Buffer.from(`${prefix}content`) };
        });
        return [...INTERNAL_VALUES, ...secrets];
    }
}
