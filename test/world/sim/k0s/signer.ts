/** Simulates the certificate signer of kube-controller-manager. */
import { base64 } from "../model/pki";
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimCluster } from "./cluster";
import { conditionOf } from "./objects";

/** Signs an approved request for a client certificate asynchronously. */
export function signApproved({ pki, store, world }: SimCluster, { metadata, spec = {}, status }: KubeObject): void {
    if (status?.["certificate"] !== undefined || conditionOf(status, "Approved") === undefined) return;
    const request = Buffer.from(String(spec["request"]), "base64").toString("utf8");
    void pki.sign(request, Number(spec["expirationSeconds"])).then((pem) => {
        const certificate = base64(pem);
        world.runAtomically(() => store.patchStatus(RESOURCES.certificateRequests, metadata.name, { certificate }));
    });
}
