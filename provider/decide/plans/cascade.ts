/** Limits how many healthy nodes may be removed before Pulumi replaces their machines (safety.md 32). */
import { type Cascade, describeShortfall, FEWER_MACHINES } from "../../model/cascade";
import { type ClusterFacts, memberIdToHex } from "../../model/cluster";
import { kindOf, type Role } from "../../model/inputs";
import type { DepartingNode } from "../../model/intent";
import { recordedWorkers } from "../state/recorded-nodes";
import { type Refusal, refuse } from "./refusal";

const AT_THE_DELETE =
    "To change the limit, store it with a separate `pulumi up`. To destroy these machines, first delete their hosts from the program.";

/** Counts the nodes in the live cluster, so that nodes removed by an earlier run also count against the limit. */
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
    if (staying.length >= minimum) return undefined;
    const what = describeShortfall(kindOf(role), staying.length, minimum);
    return { ...refuse(what, [], "replacement-refused"), advice: `${FEWER_MACHINES} ${AT_THE_DELETE}`, stands: true };
}
