/** Limits how many healthy nodes leave ahead of their machines (safety.md 32). */
import { counted } from "../../basics/text";
import type { Cascade } from "../../model/cascade";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import { kindOf, type NodeKind, type Role } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { recordedWorkers } from "../state/recorded-nodes";
import { type Refusal, refuse } from "./refusal";

const FEWER_MACHINES =
    "Replace one machine per `pulumi up`, and keep the previous settings of the others; a node that is missing must join first. " +
    'In Node.js, the `machine` callback with `strategy: "in-place"` replaces all of them in one run.';

const AT_THE_DELETE =
    "To change the limit, store it with a separate `pulumi up`. To destroy these machines, first delete their hosts from the program.";

export function refuseShortfall(kind: NodeKind, left: number, minimum: number, more: string): Refusal | undefined {
    if (left >= minimum) return undefined;
    const input = kind === "worker" ? "maxUnavailable" : "cluster.minControllers";
    const what = `too many nodes leave ahead of their machines: ${counted(left, kind)} would be left, but ${input} requires ${minimum}`;
    return { ...refuse(what, [], "replacement-refused"), advice: `${FEWER_MACHINES} ${more}`, stands: true };
}

/** Counts in the cluster, so a node that an earlier run has removed is missing too. */
export function refuseCascade(
    { role, lifecycle }: Pick<DepartingNode, "lifecycle"> & { readonly role: Role },
    cascade: Cascade | undefined,
    cluster: ClusterFacts,
): Refusal | undefined {
    if (cascade === undefined) return undefined;
    const { minimum, keys = [], leaving } = cascade;
    const pool = new Set(keys.map((key) => `${lifecycle?.component ?? ""}${key}`));
    const staying =
        role === "worker"
            ? recordedWorkers(cluster).filter(
                  ({ owner, token }) => pool.has(owner) && !leaving.some((one) => one.token === token),
              )
            : cluster.members.filter(({ id }) => !leaving.some(({ memberId }) => memberId === memberIdToHex(id)));
    return refuseShortfall(kindOf(role), staying.length, minimum, AT_THE_DELETE);
}
