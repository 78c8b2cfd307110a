/**
 * A drain record lists a Node's workloads and their Ready counts before a drain, so that their recovery can be awaited.
 * Each record is stored in a Lease without a holder, because it must outlive both the Node and its host.
 */
import { createHash } from "node:crypto";
import type { Kube, LeaseObject } from "../../adapters/kube";
import { ApiError } from "../../basics/errors";
import { LOCK_NAMESPACE } from "../../lock";
import { objectOrEmpty } from "../../model/raw-object";
import type { DrainRecord } from "../../model/workloads";

/** The key of both the label that selects the Leases and the annotation that holds the record. */
const DRAIN_RECORD_ANNOTATION = "pulumi-mke/workloads";
const UNRECOVERED_LABEL = "pulumi-mke/unrecovered";
/** Selects the Leases of records with `isUnrecovered`. */
export const UNRECOVERED_SELECTOR = `${UNRECOVERED_LABEL}=true`;

export async function readDrainRecords(kube: Kube): Promise<DrainRecord[]> {
    return (await kube.leases(LOCK_NAMESPACE, `${DRAIN_RECORD_ANNOTATION}=true`)).flatMap(
        (lease) => parseDrainRecord(lease) ?? [],
    );
}

export async function writeDrainRecord(kube: Kube, record: DrainRecord): Promise<void> {
    const namespace = LOCK_NAMESPACE;
    const name = leaseName(record.nodeName);
    const content = {
        labels: { [DRAIN_RECORD_ANNOTATION]: "true", ...(record.isUnrecovered && { [UNRECOVERED_LABEL]: "true" }) },
        annotations: { [DRAIN_RECORD_ANNOTATION]: JSON.stringify(record) },
    };
    const existing = await kube.lease(namespace, name);
    const savedLease = await (existing
        ? kube.replaceLease({ ...existing, ...content })
        : kube.createLease({ namespace, name, holder: "", durationSeconds: 1, ...content }));
    if (savedLease !== undefined) return;
    throw new ApiError({
        stage: "noting the workloads",
        what: `another client modified the Lease ${name}`,
        retryable: true,
    });
}

export async function deleteDrainRecord(kube: Kube, { nodeName }: Pick<DrainRecord, "nodeName">): Promise<void> {
    await kube.deleteLease(LOCK_NAMESPACE, leaseName(nodeName));
}

function leaseName(nodeName: string): string {
    return `pulumi-mke.workloads.${shortHash(nodeName)}`;
}

/** Hashes any text to a string that is valid in a Kubernetes name. */
export function shortHash(text: string): string {
    return createHash("sha256").update(text).digest("hex").slice(0, 16);
}

function parseDrainRecord({ annotations }: LeaseObject): DrainRecord | undefined {
    try {
        const record: unknown = JSON.parse(annotations[DRAIN_RECORD_ANNOTATION] ?? "");
        const { workloads, lostClaims } = objectOrEmpty(record);
        return Array.isArray(workloads) && Array.isArray(lostClaims) ? (record as DrainRecord) : undefined;
    } catch {
        return undefined;
    }
}
