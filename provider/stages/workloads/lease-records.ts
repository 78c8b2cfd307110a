/** Records that must outlive a Node and its host. Each is JSON in an annotation of a Lease without a holder. */
import type { Kube } from "../../adapters/kube";
import { ApiError } from "../../basics/errors";
import { LOCK_NAMESPACE } from "../../lock";
import { parseJsonObject, type RawObject } from "../../model/raw-object";

/** `key` names both the label that selects the Leases and the annotation. A malformed record is empty. */
export async function readLeaseRecords(kube: Pick<Kube, "leases">, key: string): Promise<RawObject[]> {
    return (await kube.leases(LOCK_NAMESPACE, `${key}=true`)).map(({ annotations }) =>
        parseJsonObject(annotations[key]),
    );
}

interface RecordLease {
    readonly key: string;
    readonly name: string;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    /** For the error message. */
    readonly stage: string;
}

export async function writeLeaseRecord(
    kube: Kube,
    { key, name, labels, stage }: RecordLease,
    record: object,
): Promise<void> {
    const namespace = LOCK_NAMESPACE;
    const content = { labels: { [key]: "true", ...labels }, annotations: { [key]: JSON.stringify(record) } };
    const existing = await kube.lease(namespace, name);
    const savedLease = await (existing
        ? kube.replaceLease({ ...existing, ...content })
        : kube.createLease({ namespace, name, holder: "", durationSeconds: 1, ...content }));
    if (savedLease === undefined)
        throw new ApiError({ stage, what: `another client modified the Lease ${name}`, kind: "api-busy" });
}
