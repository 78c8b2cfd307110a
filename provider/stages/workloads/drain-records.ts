/**
 * A drain record lists a Node's workloads and their Ready counts before a drain, so that their recovery can be awaited.
 * Each record is stored in a Lease without a holder, because it must outlive both the Node and its host.
 */
import type { Kube } from "../../adapters/kube";
import { shortHash } from "../../basics/hash";
import { LOCK_NAMESPACE } from "../../lock";
import type { DrainRecord } from "../../model/drains/workloads";
import { readLeaseRecords, writeLeaseRecord } from "./lease-records";

/** The key of both the label that selects the Leases and the annotation that holds the record. */
const DRAIN_RECORD_ANNOTATION = "pulumi-mke/workloads";
const UNRECOVERED_LABEL = "pulumi-mke/unrecovered";
/** Selects the Leases of records with `isUnrecovered`. */
export const UNRECOVERED_SELECTOR = `${UNRECOVERED_LABEL}=true`;

export async function readDrainRecords(kube: Pick<Kube, "leases">): Promise<DrainRecord[]> {
    const records = await readLeaseRecords(kube, DRAIN_RECORD_ANNOTATION);
    return records.filter(
        ({ workloads, lostClaims }) => Array.isArray(workloads) && Array.isArray(lostClaims),
    ) as unknown as DrainRecord[];
}

export function writeDrainRecord(kube: Kube, record: DrainRecord): Promise<void> {
    const labels = record.isUnrecovered && { [UNRECOVERED_LABEL]: "true" };
    const lease = {
        key: DRAIN_RECORD_ANNOTATION,
        name: leaseName(record.nodeName),
        labels,
        stage: "noting the workloads",
    };
    return writeLeaseRecord(kube, lease, record);
}

export async function deleteDrainRecord(kube: Kube, { nodeName }: Pick<DrainRecord, "nodeName">): Promise<void> {
    await kube.deleteLease(LOCK_NAMESPACE, leaseName(nodeName));
}

function leaseName(nodeName: string): string {
    return `pulumi-mke.workloads.${shortHash(nodeName)}`;
}
