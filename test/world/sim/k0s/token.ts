/** Encodes and decodes k0s join tokens. */
import { gunzipSync, gzipSync } from "node:zlib";
import { parse, stringify } from "yaml";
import { httpsUrl, serverOf } from "../model/address";
import { base64 } from "../model/pki";

export type TokenRole = "controller" | "worker";

export interface JoinToken {
    readonly role: TokenRole;
    /** The host and port of the server to join through. */
    readonly host: string;
    readonly port: number;
    readonly ca: string;
    readonly id: string;
    readonly secret: string;
}

const USERS = { controller: "controller-bootstrap", worker: "kubelet-bootstrap" } as const;

/**
 * Encodes a token as `k0s token create` prints it: a gzipped kubeconfig in base64 (see docs/development/observed.md 8).
 */
export function encodeToken({ role, host, port, ca, id, secret }: JoinToken): string {
    const text = stringify(
        {
            apiVersion: "v1",
            kind: "Config",
            clusters: [
                {
                    name: "k0s",
                    cluster: { server: httpsUrl(host, port), "certificate-authority-data": base64(ca) },
                },
            ],
            contexts: [{ name: "k0s", context: { cluster: "k0s", user: USERS[role] } }],
            "current-context": "k0s",
            users: [{ name: USERS[role], user: { token: `${id}.${secret}` } }],
        },
        { lineWidth: 0 },
    );
    return gzipSync(text).toString("base64");
}

interface TokenConfig {
    readonly clusters: readonly { readonly cluster: Readonly<Record<string, string>> }[];
    readonly users: readonly { readonly name: string; readonly user: { readonly token: string } }[];
}

/** Returns undefined if the text is not a token, for example if it is blank or a comment. */
export function decodeToken(text: string | undefined): JoinToken | undefined {
    try {
        const config = parse(gunzipSync(Buffer.from((text ?? "").trim(), "base64")).toString()) as TokenConfig;
        const cluster = config.clusters[0]?.cluster ?? {};
        const { host, port } = serverOf(cluster["server"] ?? "");
        const [id = "", secret = ""] = (config.users[0]?.user.token ?? "").split(".");
        return {
            role: config.users[0]?.name === USERS.controller ? "controller" : "worker",
            host,
            port,
            ca: Buffer.from(cluster["certificate-authority-data"] ?? "", "base64").toString(),
            id,
            secret,
        };
    } catch {
        return undefined;
    }
}
