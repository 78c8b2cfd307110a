import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { KubeRequester } from "../../../provider/adapters/kube/requester";
import { CertificateClient } from "../../../provider/adapters/kube/certificates";
import { Deadline } from "../../../provider/basics/deadline";
import { ApiError } from "../../../provider/basics/errors";
import { fakeTransport } from "../../world/support/fake-transport";

const ALICE = { user: "alice", groups: ["dev"], lifetimeSeconds: 3600 };

/** An API server whose signer says that of every request; `deletion`: the status that deleting one has. */
function signerThatSays(status: object, deletion = 200) {
    const transport = fakeTransport(({ method }) =>
        method === "DELETE" ? { status: deletion, text: "{}" } : { json: { metadata: {}, status } },
    );
    const certificates = new CertificateClient(new KubeRequester(transport), "c1");
    return { issued: certificates.issue(ALICE, Deadline.afterSeconds(60)), requests: transport.requests };
}

describe("a client certificate from the cluster's signer", () => {
    it("is asked for, approved, and its request deleted, though that fails", async () => {
        const certificate = Buffer.from("the certificate").toString("base64");
        const { issued, requests } = signerThatSays({ certificate }, 500);
        const { cert, key } = await issued;
        assert.equal(cert, "the certificate");
        assert.match(key, /^-----BEGIN PRIVATE KEY-----/);
        assert.deepEqual(
            requests.map(({ method, path }) => `${method} ${path.replace(/pulumi-mke-[-0-9a-f]+/, "NAME")}`),
            ["POST ", "PATCH /NAME/approval", "GET /NAME", "DELETE /NAME"].map((call) =>
                call.replace(/ /, " /apis/certificates.k8s.io/v1/certificatesigningrequests"),
            ),
        );
        const { spec } = JSON.parse(requests[0]?.body ?? "") as { readonly spec: Readonly<Record<string, unknown>> };
        const { request, ...asked } = spec;
        assert.deepEqual(asked, {
            signerName: "kubernetes.io/kube-apiserver-client",
            usages: ["client auth"],
            expirationSeconds: 3600,
        });
        assert.match(
            Buffer.from(String(request), "base64").toString(),
            /^-----BEGIN CERTIFICATE REQUEST-----[\w+/=\s]+-----END CERTIFICATE REQUEST-----\s*$/,
            "the request holds nothing else, such as the private key",
        );
    });

    it("is an error with the signer's words where it refuses", async () => {
        const conditions = [{ type: "Failed", status: "True", message: "invalid usages" }];
        const { issued, requests } = signerThatSays({ conditions });
        await assert.rejects(
            issued,
            (error: Error) => error instanceof ApiError && /invalid usages/.test(error.message),
        );
        assert.equal(requests.at(-1)?.method, "DELETE");
    });
});
