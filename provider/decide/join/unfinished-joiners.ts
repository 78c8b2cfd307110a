import { haveCommonAddress } from "../../model/addresses";
import type { Member } from "../../model/cluster";
import type { OperationRecord } from "../../model/host";
import type { DeclaredNode } from "../../model/program/manifest";
import { isTargetOf } from "./joining-members";

/**
 * The etcd members whose join is unfinished, and whose host the program still declares. A member that the program has
 * replaced is left out, because its successor must join before it can leave.
 */
export function findUnfinishedJoiners(
    members: readonly Member[],
    records: readonly OperationRecord[],
    declaredNodes: readonly Pick<DeclaredNode, "host">[],
): Member[] {
    const declaredHosts = declaredNodes.flatMap(({ host }) => host ?? []);
    const joins = records.filter(({ kind, target }) => kind === "add" && haveCommonAddress([target], declaredHosts));
    return members.filter((member) => joins.some((join) => isTargetOf(join, member)));
}
