import { stringify } from "yaml";
import type { ClientCertificate } from "./index";

export interface KubeconfigParts extends ClientCertificate {
    /** `https://…`. */
    readonly server: string;
    /** The name that clients verify the server's certificate against; default: the one in `server`. */
    readonly tlsServerName?: string | undefined;
    /** PEM. */
    readonly ca: string;
    /** The name of the cluster entry. It is unique to the cluster, so that kubeconfigs can be merged. */
    readonly cluster: string;
    readonly user: string;
}

/** Renders a kubeconfig with embedded certificates. The result is deterministic, and contains the private key. */
export function renderKubeconfig({ server, tlsServerName, ca, cert, key, cluster, user }: KubeconfigParts): string {
    const endpoint = { server, "certificate-authority-data": base64(ca), "tls-server-name": tlsServerName };
    const context = `${user}@${cluster}`;
    const config = {
        apiVersion: "v1",
        kind: "Config",
        clusters: [{ name: cluster, cluster: endpoint }],
        users: [{ name: context, user: { "client-certificate-data": base64(cert), "client-key-data": base64(key) } }],
        contexts: [{ name: context, context: { cluster, user: context } }],
        "current-context": context,
    };
    return stringify(config, { lineWidth: 0 });
}

/** The kubeconfig with another server and otherwise unchanged; undefined unless it names exactly one server. */
export function withServer(kubeconfig: string, server: string): string | undefined {
    const serverPattern = /(?<=^[ \t]*server:[ \t]+)\S+/gm;
    return kubeconfig.match(serverPattern)?.length === 1 ? kubeconfig.replace(serverPattern, () => server) : undefined;
}

function base64(text: string): string {
    return Buffer.from(text).toString("base64");
}
