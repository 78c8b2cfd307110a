/**
 * The checks that can refuse a node's removal. `pulumi up` runs each check in the phases that it lists (see
 * `RemovalPhase`). A dry run runs only the read-only checks.
 */
import type { Findings } from "../decide/plans/findings";
import { exemptFromHealth, finishedLeave } from "../decide/plans/finish-removal";
import type { RemovePlan } from "../decide/plans/plan";
import { protectsWorkloads } from "../decide/workloads/outcomes";
import type { OperationRecord } from "../model/host";
import { requireStableCluster } from "../stages/checks/check-cluster";
import { checkVersions } from "../stages/checks/check-versions";
import { checkExternalAddress } from "../stages/checks/external-address";
import { warnOfPinnedAddress } from "../stages/checks/pinned-address";
import { verifySuccessors } from "../stages/health/successors";
import type { HostOperation, Operation } from "../stages/operation";
import { requireResettable } from "../stages/service/reset-scope";
import { checkVolumes } from "../stages/workloads/volumes";
import { type Check, dryRunChecks } from "./checks";
import { on, pipeline, step, type Steps } from "./pipeline";
import { externalServerOf } from "../adapters/k0s/api-address";

/** The remaining work of a node's removal. */
export interface Removal
    extends Pick<RemovePlan, "steps" | "node">, Partial<Pick<RemovePlan, "successor" | "member" | "resumes">> {
    /** Undefined if the host is unreachable or not owned by this resource. Only the cluster is changed then. */
    readonly host: HostOperation | undefined;
    /** The operation kind that is recorded so that an interrupted run can resume. Default: `remove`. */
    readonly recordAs?: OperationRecord["kind"];
}

/**
 * When `pulumi up` runs a check.
 * - `host`: before the removal counts as begun, so that it can plan again if the host has become unreachable.
 * - `cluster`: before the node queues behind other nodes.
 * - `drain`: right before the node's own drain, because the drains of other nodes move pods onto it.
 * - `erase`: after the drain and `hooks.beforeStop`, right before the first irreversible step.
 */
type RemovalPhase = "host" | "cluster" | "drain" | "erase";

const REMOVE_CHECKS: readonly (Check<Operation, Removal> & { readonly at: readonly RemovalPhase[] })[] = [
    {
        name: "the files that a reset preserves",
        needs: "host",
        at: ["host"],
        steps: ({ log }, { host, steps }) =>
            steps.machine !== "none" && on(host && { ...host, log }, requireResettable),
    },
    { name: "versions", needs: "cluster", at: ["cluster"], steps: () => checkVersions },
    {
        name: "the cluster's health",
        needs: "cluster",
        at: ["cluster"],
        // If an earlier run removed the etcd member, the remaining steps do not change the membership, so they do not
        // need a healthy cluster.
        steps: ({ kind, held, inputs, clusterFacts, nodeName }, { member, ...removal }) =>
            kind === "controller" &&
            finishedLeave(held.found, inputs, { ...removal, member }) === undefined &&
            step(requireStableCluster, exemptFromHealth(clusterFacts, nodeName, member)),
    },
    {
        name: "settings that name the controller",
        needs: "cluster",
        at: ["cluster"],
        steps: (_, { member, recordAs }) => member !== undefined && recordAs !== "rebuild" && warnOfPinnedAddress,
    },
    { name: "its successors", needs: "write", at: ["cluster", "erase"], steps: successorCheck },
    {
        name: "the external address",
        needs: "write",
        at: ["cluster"],
        steps: (operation, { host, member, steps }) =>
            member &&
            steps.leave === "leave" &&
            externalServerOf(operation.cluster.config) !== undefined &&
            on(host ?? operation, step(checkExternalAddress, "removal")),
    },
    {
        name: "persistent volumes",
        needs: "cluster",
        at: ["drain"],
        steps: ({ handover }, { node, recordAs }) =>
            node && recordAs !== "rebuild" && handover?.rejoins?.keepsVolumes !== true && checkVolumes,
    },
];

/** Verifies the nodes that take over this node's workloads, which `operation.handover` lists. */
function successorCheck(operation: Operation, { host, node }: Removal): Steps<Operation> {
    const { handover } = operation;
    if (node === undefined || !protectsWorkloads(handover) || handover.successors.length === 0) return false;
    return on(host ?? operation, step(verifySuccessors, handover.successors));
}

export const checkRemoval = pipeline((_: Operation, removal: Removal, moment: RemovalPhase) =>
    REMOVE_CHECKS.filter(({ at }) => at.includes(moment)).map(({ steps }) => step(pipeline(steps), removal)),
);

export function dryRunRemoval(operation: Operation, removal: Removal): Promise<Findings> {
    return dryRunChecks(REMOVE_CHECKS, operation, removal);
}
