import { connect } from "node:tls";
import type { Deadline } from "../../basics/deadline";
import { comesFrom, isFailure, UNOBSERVED } from "../../basics/errors";
import type { HostPort } from "../k0s/api-address";
import type { HostView } from "./index";

/**
 * Whether a TLS handshake from the host to that address succeeds. An open port proves nothing, because a load balancer
 * accepts connections without any backend. No data is sent, so the certificate is not verified.
 */
export async function servesTls(sourceHost: HostView, address: HostPort, deadline: Deadline): Promise<boolean> {
    return (await fetchTlsFingerprint(sourceHost, address, deadline)) !== undefined;
}

/** The fingerprint of the certificate that is served at the address, or undefined if the handshake fails. */
export async function fetchTlsFingerprint(
    sourceHost: HostView,
    { host, port }: HostPort,
    deadline: Deadline,
): Promise<string | undefined> {
    const socket = await sourceHost.connect(host, port, deadline).catch((error: unknown) => {
        if (comesFrom(error, "tunnel")) throw error;
        if (isFailure(error, UNOBSERVED)) return undefined;
        throw error;
    });
    if (socket === undefined) return undefined;
    const tls = connect({ socket, rejectUnauthorized: false });
    const timer = setTimeout(() => tls.destroy(), deadline.remaining);
    try {
        return await new Promise<string | undefined>((resolve) => {
            tls.once("secureConnect", () => resolve(tls.getPeerCertificate().fingerprint256));
            tls.on("error", () => resolve(undefined)).once("close", () => resolve(undefined));
        });
    } finally {
        clearTimeout(timer);
        tls.destroy();
        socket.destroy();
    }
}
