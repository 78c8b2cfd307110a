/** Simulates the certificate signer of kube-controller-manager. */
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";

interface Status {
    readonly conditions?: readonly { readonly type: string }[];
    readonly certificate?: string;
}

/** Signs an approved request for a client certificate asynchronously. */
export function signApproved({ pki, store, world }: SimCluster, { metadata, spec = {}, status }: KubeObject): void {
    const { conditions = [], certificate } = (status ?? {}) as Status;
    if (certificate !== undefined || !conditions.some(({ type }) => type === "Approved")) return;
    const request = Buffer.from(String(spec["request"]), "base64").toString("utf8");
    void pki.sign(request, Number(spec["expirationSeconds"])).then((cert) =>
        world.runAtomically(() =>
            store.update(RESOURCES.certificateRequests, metadata.name, (object) => {
                object.status = { ...object.status, certificate: Buffer.from(cert).toString("base64") };
            }),
        ),
    );
}
