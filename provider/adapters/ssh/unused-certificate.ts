/** The built-in client cannot log in with a certificate. After a failed login, this module looks for one. */
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { adviceToPaste } from "../../basics/message";
import type { MkeError } from "../../basics/errors";

export const USE_CLIENT_ADVICE = adviceToPaste(
    "The built-in SSH client supports no certificates. To log in with the local `ssh` (CLI: " +
        "`--ssh-client`), add this to `connection`, and to `cluster.connection` if you set that:",
    "openSsh: { client: true }",
);
export const WITHOUT_CERTIFICATE = "To connect without the certificate:";
const NEW_TO_OPENSSH_ADVICE =
    "That needs `ProxyJump` in place of `connection.proxy`, if you use a bastion, and its default user is your local one.";

export interface CertificateSources {
    /** The paths at which `ssh` would look for a certificate. */
    readonly files: readonly string[];
    readonly agentSocket: string | undefined;
    readonly usesOpenSsh: boolean;
}

/** SSH_AGENTC_REQUEST_IDENTITIES, after its length in four bytes. */
const LIST_KEYS_REQUEST = Buffer.from([0, 0, 0, 1, 11]);
const LENGTH_BYTES = 4;
const CERTIFICATE_TYPE_SUFFIX = "-cert-v01@openssh.com";
const AGENT_TIMEOUT_MS = 1000;

/** Returns the error itself if there is no certificate. */
export async function adviseOnCertificate(error: MkeError, sources: CertificateSources): Promise<MkeError> {
    const { files, agentSocket, usesOpenSsh } = sources;
    let source = files.find((path) => existsSync(path));
    if (source === undefined && agentSocket !== undefined && (await hasCertificate(agentSocket)))
        source = "the SSH agent";
    if (source === undefined) return error;
    const { evidence, advice } = error.details;
    return error.withDetails({
        evidence: [evidence, `the certificate in ${source} was not used`],
        advice: [USE_CLIENT_ADVICE, usesOpenSsh ? undefined : NEW_TO_OPENSSH_ADVICE, WITHOUT_CERTIFICATE, advice],
        isHardened: true,
    });
}

/** Asks the agent directly, because ssh2 drops the keys that it cannot parse. */
function hasCertificate(agentSocket: string): Promise<boolean> {
    return new Promise((resolve) => {
        const socket = connect({ path: agentSocket });
        const timer = setTimeout(() => socket.destroy(), AGENT_TIMEOUT_MS);
        let response = Buffer.alloc(0);
        socket.on("data", (chunk: Buffer) => {
            response = Buffer.concat([response, chunk]);
            if (response.length >= LENGTH_BYTES && response.length >= LENGTH_BYTES + response.readUInt32BE())
                socket.destroy();
        });
        socket.on("error", () => undefined).write(LIST_KEYS_REQUEST);
        socket.once("close", () => {
            clearTimeout(timer);
            resolve(response.includes(CERTIFICATE_TYPE_SUFFIX));
        });
    });
}
