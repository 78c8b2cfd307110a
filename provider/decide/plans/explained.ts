import type { OperationRecord } from "../../model/host";
import type { VerdictReport } from "../state/etcd-verdict";
import type { RemoveSteps } from "../tables/matrix";
import { isRemoving, wasThereBefore } from "./plan-common";

/** The remaining etcd steps, if the operation's record accounts for the existing member and EtcdMember. */
export function explainedBy(
    record: OperationRecord,
    { verdict, member, object }: VerdictReport,
): Pick<RemoveSteps, "leave" | "deleteObject"> | undefined {
    if (member !== undefined) {
        const isAdded = record.kind !== "remove" && !wasThereBefore(record, member);
        const isOurs = isRemoving(record, member.id) || isAdded;
        return isOurs ? { leave: "leave", deleteObject: true } : undefined;
    }
    if (object !== undefined) {
        return isRemoving(record, object.memberId) ? { leave: "none", deleteObject: true } : undefined;
    }
    return verdict === "VerdictClean" ? { leave: "none", deleteObject: false } : undefined;
}
