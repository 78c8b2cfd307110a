import type { Member } from "../cluster";
import type { DepartingNode } from "../program/intent";

/** A dead etcd voter that no resource of this stack manages. */
export interface Ghost {
    readonly member: Member;
    /** For its removal. `owner` is the one that the cluster records, or else the calling resource. */
    readonly node: DepartingNode;
    /** It may still come up, so a refresh waits before it reports the ghost. */
    readonly mayBeStarting: boolean;
}
