/**
 * Pulumi removes a node ahead of its machine only if the node's stored `host` or `triggers` comes from that machine. With
 * a literal `host` and `dependsOn`, a new image would terminate every machine while it is a member (safety.md 32).
 */
import { ownsAddress } from "../decide/inventory/machine-resource";
import { haveCommonAddress } from "../model/addresses";
import { needsRebuild } from "../model/drift";
import { previewsLive } from "../model/program/preview-mode";
import type { StoredResource } from "../model/program/stack-state";
import { asKnownString, type RawObject } from "../model/raw-object";
import { notReplacedError } from "../model/refusals";
import { readStoredResources } from "../operations/reconcile/stored-outputs";
import type { Run } from "../run/run";
import { inputsFromOutputs, type NodeOutputs } from "../state/outputs";

export interface NodeInPreview {
    readonly old: NodeOutputs;
    readonly news: RawObject;
    readonly isReplaced: boolean;
    /** The URNs of its dependencies that the preview creates or replaces. */
    readonly pendingDependencies: readonly string[];
}

/** Throws if the run would delete the machine of a node that is still in the cluster. Not for a node in a cascade. */
export async function requireRemovalBeforeMachine(run: Run, node: NodeInPreview): Promise<void> {
    const { old, pendingDependencies } = node;
    const resources = (await readStoredResources(run, old.owner)) ?? [];
    const existing = resources.filter(
        ({ isPendingDelete, isPendingReplacement }) => !isPendingDelete && !isPendingReplacement,
    );
    const storedNode = existing.find(({ outputs }) => outputs["token"] === old.token);
    if (storedNode === undefined) return;
    const addresses = [old.host, old.privateAddress, old.peerAddress].flatMap((address) => address?.split(",") ?? []);
    const machine = existing
        .filter(
            ({ urn, isComponent, retainOnDelete }) =>
                pendingDependencies.includes(urn) && !isComponent && !retainOnDelete,
        )
        .find((resource) => ownsAddress(resource, addresses) && !leavesFirst(node, storedNode, resource));
    if (machine === undefined || (await isDown(run, node))) return;
    const name = JSON.stringify(machine.urn.split("::").slice(3).join("::"));
    throw notReplacedError(old.host, `its machine ${name} would be replaced while the node is still in the cluster`, [
        "Revert the machine's change, add the machine's ID to the node's `triggers`, and run `pulumi up`. Then change the machine.",
        inputsFromOutputs(old).triggers.length === 0
            ? "Adding `triggers` replaces nothing."
            : "Changing its existing `triggers` erases the node; to avoid that, delete them in an `up` before.",
        "If the machine is dead, delete it in the cloud and run `pulumi refresh` first.",
    ]);
}

/**
 * A replaced node is safe if Pulumi deletes the machine last. It does so if the node follows the machine, because there
 * was no cascade. A new address suggests the same, unless this edit has only just made `host` an output.
 */
function leavesFirst(
    { old, news, isReplaced }: NodeInPreview,
    { propertyDependencies: { host = [], triggers = [] } = {} }: StoredResource,
    machine: StoredResource,
): boolean {
    if (!isReplaced) return false;
    if ([...host, ...triggers].includes(machine.urn)) return true;
    const newHost = asKnownString(news["host"]);
    return newHost === undefined ? host.length > 0 : !haveCommonAddress([old.host], [newHost]);
}

/** Replacing a dead or blank machine is a repair. A failed connection alone does not show that, so the cluster must agree. */
async function isDown(run: Run, { old, news }: NodeInPreview): Promise<boolean> {
    if ((old.status !== "unreachable" && !needsRebuild(old.drift)) || !previewsLive(news)) return false;
    const { mayBeInService } =
        require("../operations/delete/check-successor") as typeof import("../operations/delete/check-successor");
    const { newNode } = require("../operations/reconcile/session") as typeof import("../operations/reconcile/session");
    return !(await mayBeInService(newNode(run, run.removalInputs(old), old)));
}
