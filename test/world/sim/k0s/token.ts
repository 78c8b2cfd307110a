/** Encodes and decodes k0s join tokens. */
import { gunzipSync, gzipSync } from "node:zlib";
import { type Endpoint, endpointOf, httpsUrl } from "../model/address";
import { formatKubeconfig, parseKubeconfig } from "../model/pki";

export type TokenRole = "controller" | "worker";

/** A Kubernetes bootstrap token (`id` and `secret`), with the endpoint and CA of the server to join through. */
export interface JoinToken extends Endpoint {
    readonly role: TokenRole;
    readonly ca: string;
    readonly id: string;
    readonly secret: string;
}

const USER_NAMES = { controller: "controller-bootstrap", worker: "kubelet-bootstrap" };

/** Encodes a token as `k0s token create` does: a gzipped kubeconfig in base64 (see docs/development/observed.md 8). */
export function encodeToken({ role, ca, id, secret, ...endpoint }: JoinToken): string {
    const names = { cluster: "k0s", context: "k0s", user: USER_NAMES[role] };
    return gzipSync(formatKubeconfig(httpsUrl(endpoint), ca, { token: `${id}.${secret}` }, names)).toString("base64");
}

/** Returns undefined if the text is not a token, for example if it is blank or a comment. */
export function decodeToken(text = ""): JoinToken | undefined {
    try {
        const { server, ca, firstUser } = parseKubeconfig(gunzipSync(Buffer.from(text.trim(), "base64")).toString());
        const [id = "", secret = ""] = firstUser?.user.token?.split(".") ?? [];
        const role = firstUser?.name === USER_NAMES.controller ? "controller" : "worker";
        return { role, ...endpointOf(server), ca, id, secret };
    } catch {
        return undefined;
    }
}
