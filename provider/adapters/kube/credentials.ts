import { ConnectionError } from "../../basics/errors";
import type { Deadline } from "../../basics/deadline";
import { type HostPort, serverOfUrl } from "../../model/addresses";
import type { HostView } from "../host";
import type { ClientCertificate } from ".";
import { asArray, asNonEmptyString, objectAt, objectOrEmpty } from "../../model/raw-object";
import { tryParseK0sYaml } from "../k0s/yaml";

/** In PEM format. The key grants cluster-admin access, so it is kept only in memory and never logged. */
export interface KubeCredentials extends ClientCertificate {
    readonly ca: string;
}

/** The content of a controller's admin.conf. */
export interface AdminConf extends KubeCredentials {
    /** The address that k0s uses for this controller's API server, if admin.conf has one. */
    readonly server: HostPort | undefined;
}

export async function readKubeCredentials(host: HostView, dataDir: string, deadline: Deadline): Promise<AdminConf> {
    const path = `${dataDir}/pki/admin.conf`;
    const content = await host.readFile(path, deadline);
    const credentials = content === undefined ? undefined : parseAdminConf(content.toString("utf8"));
    if (credentials !== undefined) return credentials;
    throw new ConnectionError({
        source: "credentials",
        stage: "reading the API credentials",
        host: host.address,
        what: content === undefined ? `${path} does not exist` : `${path} lacks the CA, client certificate or key`,
        advice:
            "k0s writes it when a controller starts. Check `k0s status` on this host, or name another controller in " +
            "`cluster.controllers`.",
        kind: content === undefined ? "no-response" : "no-access",
    });
}

/** Returns undefined unless the text is a kubeconfig with an embedded CA, client certificate and key. */
export function parseAdminConf(text: string): AdminConf | undefined {
    // The parser's error is suppressed, because it could quote the private key.
    const { clusters, users } = objectOrEmpty(tryParseK0sYaml(text));
    const cluster = objectAt(asArray(clusters)[0], "cluster");
    const user = objectAt(asArray(users)[0], "user");
    const ca = asNonEmptyString(cluster["certificate-authority-data"]);
    const cert = asNonEmptyString(user["client-certificate-data"]);
    const key = asNonEmptyString(user["client-key-data"]);
    if (ca === undefined || cert === undefined || key === undefined) return undefined;
    return {
        ca: fromBase64(ca),
        cert: fromBase64(cert),
        key: fromBase64(key),
        server: serverOfUrl(asNonEmptyString(cluster["server"])),
    };
}

function fromBase64(text: string): string {
    return Buffer.from(text, "base64").toString("utf8");
}
