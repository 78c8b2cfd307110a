/**
 * What a join leaves behind, so that a later run can tell an abandoned join from a node that was adopted or released.
 *
 * For example, the program adds w3. `check` puts the token T into its inputs, which Pulumi saves as a pending create.
 * Later, w3 is in the cluster, but in neither the program nor the state:
 *
 * | What had happened                         | Pending create | The cluster has                | w3        |
 * | ----------------------------------------- | -------------- | ------------------------------ | --------- |
 * | The CLI was killed during the join        | T              | A record with `createToken` T  | Is erased |
 * | It was killed just after the join         | T              | A Node with T                  | Is erased |
 * | It was killed while it adopted w3         | T              | A Node with another token      | Stays     |
 * | The create failed; `pulumi state delete`  | None           | A record with `storedToken` T  | Stays     |
 * | The same, but `recordAsStored` failed too | None           | A record with `createToken` T  | Stays, with a warning |
 *
 * Clearing the pending creates makes the first case look like the last, so a record alone never permits an erasure.
 */
import { randomUUID } from "node:crypto";
import { bestEffort } from "../../basics/best-effort";
import { Deadline } from "../../basics/deadline";
import { requireEngine } from "../../basics/engine";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { amendRecord, withRecordFields } from "../../lock/amended-records";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Run } from "../../run/run";
import type { Operation } from "../../stages/operation";
import type { NodeOutputs } from "../../state/outputs";
import { newNode } from "../reconcile/session";
import { withClusterOf } from "../reconcile/with-cluster-of";
import type { ReconcileRound } from "../reconcile/task";
import { readStoredNodes } from "./lists";

const AMEND_SECONDS = 10;

/** `isAdoption`: a create that has the token of its pending create finds its node in the cluster already. */
export async function joinEvidenceOf(
    { session, facts, plan, held }: ReconcileRound<{ readonly host: HostFacts }>,
    isAdoption: boolean,
): Promise<Partial<Operation>> {
    const { run, node, inputs, state } = session;
    const isStored = node.isNew !== true && node.isUnderway !== true;
    const heldLock = withRecordFields(held, {
        ...(run.program.batchCount > 1 && { isLate: true }),
        ...(state.token !== undefined && (isStored ? { storedToken: state.token } : { createToken: state.token })),
    });
    if (!isAdoption) return { heldLock };
    // The retry of a create that was killed after its join goes on with that join. Any other adoption is not one.
    const marker = ownershipMarkerOf(plan.host);
    const stored = marker?.owner === facts.inputs.owner ? await readStoredNodes(run, inputs.owner) : undefined;
    const pendingCreates = stored && "nodes" in stored ? stored.pendingCreates : [];
    if (pendingCreates.some(({ token }) => token === marker?.token)) return { heldLock };
    const token = randomUUID();
    run.tokens.add(token);
    return { heldLock, token };
}

/** A create that fails leaves its record, and Pulumi stores the node. `pulumi state delete` may then release it. */
export async function recordAsStored(run: Run, inputs: NodeInputs, outs: NodeOutputs): Promise<void> {
    const lock = inputs.role === "worker" ? { node: outs.nodeName } : ({ controlPlane: true } as const);
    const subject = { owner: inputs.owner, target: inputs.host };
    const deadline = Deadline.afterSeconds(AMEND_SECONDS);
    const amend = async (): Promise<void> => {
        await requireEngine("recording the failed join");
        await withClusterOf(newNode(run, inputs, outs), deadline, ({ kube }) =>
            amendRecord(kube, lock, subject, { storedToken: outs.token }),
        );
    };
    await bestEffort(amend());
}
