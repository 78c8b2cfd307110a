/** Where the cluster stands, in the same words for `inspect` and for Pulumi's log. */
import { documentPath } from "../../basics/docs-path";
import { type MemberRemoval, toleratesOneFailure } from "./quorum";

/** For a cluster that has just responded; otherwise `subject` must say when it did. `countVoters` supplies the counts. */
export function clusterHeadline(counts: Pick<MemberRemoval, "voters" | "healthy">, subject = "cluster"): string {
    const tolerance = describeFaultTolerance({ canLoseController: toleratesOneFailure(counts) });
    return `${subject}: serving, with ${counts.healthy} of ${counts.voters} etcd voters healthy; ${tolerance}`;
}

export function describeFaultTolerance({ canLoseController }: { readonly canLoseController: boolean }): string {
    return `etcd ${canLoseController ? "keeps" : "loses"} quorum if one healthy controller fails`;
}

export function unhealthyVotersAdvice(addresses: readonly (string | undefined)[]): string {
    return `Recover or replace ${addresses.join(", ")}: ${documentPath("changing-nodes.md")}#replacing-or-removing-a-dead-machine`;
}
