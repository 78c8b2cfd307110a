/**
 * Pulumi removes a node ahead of its machine only if the node's stored `host` or `triggers` comes from that machine. With
 * a literal `host` and `dependsOn`, a new image would terminate every machine while it is a member (safety.md 32).
 */
import { addressesOfNode, ownsAddress } from "../decide/inventory/machine-resource";
import type { StoredNode } from "../decide/inventory/stored-nodes";
import { haveCommonAddress } from "../model/addresses";
import { needsRebuild } from "../model/drift";
import { ADD_TRIGGERS_ADVICE, excludeCommand } from "../model/program/machine-advice";
import { isNodeUrn } from "../model/program/owner";
import { previewsLive } from "../model/program/preview-mode";
import { nameOfUrn, willCheck } from "../model/program/selection";
import type { StoredResource } from "../model/program/stack-state";
import { asKnownString, asString, type RawObject } from "../model/raw-object";
import { notReplacedError } from "../model/refusals";
import { readPulumiCommand } from "../operations/reconcile/pulumi-command";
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
    const addresses = addressesOfNode({ ...old });
    const machine = existing
        .filter(
            ({ urn, isComponent, retainOnDelete }) =>
                pendingDependencies.includes(urn) && !isComponent && !retainOnDelete,
        )
        .find((resource) => ownsAddress(resource, addresses) && !leavesFirst(node, storedNode, resource));
    if (machine === undefined || (await isDown(run, node))) return;
    const name = JSON.stringify(nameOfUrn(machine.urn));
    throw notReplacedError(old.host, `its machine ${name} would be replaced while the node is still in the cluster`, [
        ADD_TRIGGERS_ADVICE,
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

/**
 * Pulumi deletes a machine after its node only if the state lists the machine first. If a replacement fails, a run that
 * skips the node, as with `--target`, moves the node ahead of its old machine. Both are then deleted at the same time.
 *
 * `news` is undefined for a node that the program has dropped. Dropping its machine too would restore the order, but a
 * provider cannot see that. `isDeletedLast`: this run deletes the stored node at its end.
 */
export async function requireOrderedDeletes(
    run: Run,
    old: Pick<StoredNode, "owner" | "host" | "token">,
    news: RawObject | undefined,
    isDeletedLast: boolean,
): Promise<void> {
    if (old.token === undefined) return;
    const resources = (await readStoredResources(run, old.owner)) ?? [];
    const nodeUrn = resources.find(({ outputs }) => outputs["token"] === old.token)?.urn;
    const departing = resources.filter(
        ({ urn, isPendingDelete }) => urn === nodeUrn && (isPendingDelete || isDeletedLast),
    );
    for (const node of departing) {
        const machine = findMachinesAfter(node, resources).find(
            ({ urn }) =>
                willCheck(readPulumiCommand(), urn) !== false &&
                (news === undefined || !isReplacedAgain(urn, node, news, resources)),
        );
        if (machine === undefined) continue;
        const urns = resources.flatMap((each) => findMachinesAfter(each, resources)).map(({ urn }) => urn);
        const name = JSON.stringify(nameOfUrn(machine.urn));
        throw notReplacedError(
            asString(node.outputs["host"]) ?? old.host ?? nameOfUrn(node.urn),
            `Pulumi would delete its old machine ${name} without waiting for the node to leave the cluster`,
            [
                "A run has skipped the node in the middle of a replacement. Let the old nodes leave first, then repeat this run:",
                `    ${excludeCommand(urns)}`,
            ],
        );
    }
}

/** The node's machines that await their deletion, and follow it in the state. */
function findMachinesAfter(node: StoredResource, resources: readonly StoredResource[]): StoredResource[] {
    if (!isNodeUrn(node.urn) || node.isPendingReplacement) return [];
    return resources
        .slice(resources.indexOf(node) + 1)
        .filter(
            ({ urn, isPendingDelete, retainOnDelete }) =>
                isPendingDelete && !retainOnDelete && node.dependencies.includes(urn),
        )
        .filter((machine) => ownsAddress(machine, addressesOfNode(node.outputs)));
}

/**
 * True if the machine's successor is deleted too, as in a revert. That one precedes the node in the state, so Pulumi
 * deletes both machines after the node. The state may be from before or after its replacement.
 */
function isReplacedAgain(
    urn: string,
    node: StoredResource,
    news: RawObject,
    resources: readonly StoredResource[],
): boolean {
    const successors = resources.slice(0, resources.indexOf(node)).filter((resource) => resource.urn === urn);
    const newHost = asKnownString(news["host"]);
    return newHost === undefined || successors.some((one) => one.isPendingDelete || !ownsAddress(one, [newHost]));
}
