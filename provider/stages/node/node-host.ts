import type { Deadline } from "../../basics/deadline";
import type { ClusterFacts } from "../../model/cluster";
import type { HostOperation, Machine } from "../operation";

/** A host with a kubelet, and its cluster: the subject of an operation, or a worker during a restore. */
export interface NodeHost extends Machine, Pick<HostOperation, "cluster" | "nodeName" | "isRepair"> {
    readonly clusterFacts: Pick<ClusterFacts, "nodes">;
}

export interface PodWait {
    readonly stage: string;
    readonly deadline: Deadline;
    /** What to do once the cause is fixed, if that is not `pulumi up`. */
    readonly retry?: string;
}

/** The replacement of a dead node is urgent, and the pods may depend on the node that died. */
export function waitsForPods({ inputs, isRepair }: NodeHost): boolean {
    return inputs.waitFor !== "registered" && isRepair !== true;
}

export function podAdvice({ retry }: PodWait, check: string): string {
    const next = 'Then run `pulumi up` again, or set `waitFor: "registered"` to continue without this check.';
    return `Check ${check}. ${retry ?? next}`;
}
