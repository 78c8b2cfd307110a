import { randomUUID, webcrypto } from "node:crypto";
import { type Deadline, waitFor } from "../../basics/deadline";
import { ApiError, recover } from "../../basics/errors";
import type { KubeRequester } from "./requester";
import type { CertificateSubject, ClientCertificate, KubeCertificates } from "./index";

const STAGE = "requesting a client certificate";
const SIGNER = "kubernetes.io/kube-apiserver-client";
const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

export class CertificateClient implements KubeCertificates {
    constructor(
        private readonly requester: KubeRequester,
        private readonly host: string,
    ) {}

    /**
     * The private key is generated locally and never sent. The CertificateSigningRequest is always deleted afterwards.
     */
    async issue(subject: CertificateSubject, deadline: Deadline): Promise<ClientCertificate> {
        const { request, key } = await generateKeyAndCsr(subject);
        const name = `pulumi-mke-${randomUUID()}`;
        const spec = {
            request: Buffer.from(request).toString("base64"),
            signerName: SIGNER,
            usages: ["client auth"],
            expirationSeconds: subject.lifetimeSeconds,
        };
        const body = { metadata: { name }, spec };
        await this.requester.request(({ certificates }) => certificates.createCertificateSigningRequest({ body }));
        try {
            await this.approve(name);
            return { cert: await this.waitForCertificate(name, deadline), key };
        } finally {
            // If the deletion fails, Kubernetes garbage-collects the request within an hour.
            const removal = this.requester.remove(({ certificates }) =>
                certificates.deleteCertificateSigningRequest({ name }),
            );
            await recover(removal, "any", () => undefined);
        }
    }

    private async approve(name: string): Promise<void> {
        const message = "requested and approved by pulumi-mke, with the admin's certificate";
        const condition = { type: "Approved", status: "True", reason: "PulumiMke", message };
        const body = { status: { conditions: [condition] } };
        await this.requester.request(({ certificates, mergePatch }) =>
            certificates.patchCertificateSigningRequestApproval({ name, body }, mergePatch),
        );
    }

    private waitForCertificate(name: string, deadline: Deadline): Promise<string> {
        const { host } = this;
        return waitFor({
            stage: STAGE,
            host,
            deadline,
            advice: "Check that kube-controller-manager, which signs the certificate, is running on the controllers.",
            poll: async () => {
                const { status } = await this.requester.request(({ certificates }) =>
                    certificates.readCertificateSigningRequest({ name }),
                );
                const refusal = status?.conditions?.find(({ type }) => type === "Denied" || type === "Failed");
                if (refusal !== undefined) {
                    throw new ApiError({ stage: STAGE, host, what: `the cluster refused: ${refusal.message ?? ""}` });
                }
                return status?.certificate
                    ? { done: Buffer.from(status.certificate, "base64").toString("utf8") }
                    : { pendingReason: "it is not signed yet" };
            },
        });
    }
}

/** Loads the X.509 library lazily, because that takes almost a second and certificates are rarely issued. */
async function generateKeyAndCsr({ user, groups }: CertificateSubject): Promise<{ request: string; key: string }> {
    await import("reflect-metadata");
    const { PemConverter, Pkcs10CertificateRequestGenerator } = await import("@peculiar/x509");
    const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
    const request = await Pkcs10CertificateRequestGenerator.create({
        name: [{ CN: [user] }, ...groups.map((group) => ({ O: [group] }))],
        keys,
        signingAlgorithm: ALGORITHM,
    });
    const key = await webcrypto.subtle.exportKey("pkcs8", keys.privateKey);
    return { request: request.toString("pem"), key: PemConverter.encode(key, "PRIVATE KEY") };
}
