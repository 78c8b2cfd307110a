/** If the cluster is not read, only Pulumi's pending creates hint at the abandoned joins that `pulumi up` would remove. */
import { formatMessage } from "../../basics/message";
import type { StoredNode } from "../../decide/inventory/stored-nodes";
import { parseOwner } from "../../model/program/owner";
import { asString } from "../../model/raw-object";
import type { Run } from "../../run/run";
import { stackLog } from "../reconcile/stored-outputs";
import { readStoredNodes } from "./lists";

/** Each run has its own export, so this holds a verdict for one run. */
const isDroppedByCreate = new WeakMap<StoredNode, boolean>();

/** Returns the killed creates that the program lacks, as far as the run has seen it. Warns once of each. */
export async function announceDroppedCreates(run: Run, stackOwner: string): Promise<StoredNode[]> {
    const stored = await readStoredNodes(run, stackOwner);
    if ("unreadable" in stored) return [];
    // Each killed retry adds another entry.
    const creates = [...new Map(stored.pendingCreates.map((one) => [`${one.owner} ${one.host ?? ""}`, one])).values()];
    for (const create of creates.filter((one) => !isDroppedByCreate.has(one))) {
        const { kind, owner, host, resource } = create;
        const declared = run.program.resourceOf({ role: kind, owner });
        // Its `check` may yet show the same host.
        if (declared?.progress === "declared" && declared.host === undefined) continue;
        const nodes = stored.nodes.filter((node) => node.resource?.isPendingReplacement !== true);
        const isDropped =
            !(resource?.protect === true || resource?.retainOnDelete === true) &&
            !nodes.some((node) => node.host === host && (host !== undefined || node.owner === owner)) &&
            !run.program.nodeIndex().listsHostOf(kind, create);
        isDroppedByCreate.set(create, isDropped);
        if (!isDropped) continue;
        const { name } = parseOwner(owner);
        // After a killed replacement, the resource's name stands for the old node.
        const label = nodes.some((node) => node.owner === owner) ? (host ?? name) : name;
        stackLog(stackOwner, asString(resource?.inputs["nodeName"]) ?? label).warn(
            formatMessage({
                what: `a run was killed while it created ${JSON.stringify(name)} on ${host ?? "its host"}, so that host may be ERASED`,
                evidence: `If that join has left a ${kind} that the program does not declare, it will be removed and ERASED by \`pulumi up --refresh\`, or by any run that changes a node.`,
                advice: "Afterwards, `pulumi refresh --clear-pending-creates` ends this warning.",
            }),
        );
    }
    return creates.filter((create) => isDroppedByCreate.get(create));
}
