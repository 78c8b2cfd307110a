/** A cloud's load balancer needs minutes to use a new Node, but stops using a drained one at once. */
import type { ClusterFacts, NodeObject } from "../../model/cluster";
import type { BalancedService } from "../../model/drains/balanced-service";
import { isControllerNode } from "../../model/membership/node-identity";
import { BALANCER_EXCLUSION_LABEL } from "../host/names";

/** How long a Node must have been Ready before a balancer is assumed to use it. */
export const REGISTRATION_SECONDS = 180;

/** With these values, AWS's balancer sends traffic to the pods. */
const POD_TARGETS = {
    "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type": "ip",
    "service.beta.kubernetes.io/aws-load-balancer-type": "nlb-ip",
};
/** MetalLB and kube-vip announce the address from the Nodes themselves, and annotate the Services that they serve. */
const IN_CLUSTER_ANNOTATION = /^(metallb\.io|metallb\.universe\.tf|kube-vip\.io)\//;

export function targetsNodes({ annotations, hasNodePort, isProvisioned }: BalancedService): boolean {
    return (
        hasNodePort &&
        isProvisioned &&
        !Object.entries(POD_TARGETS).some(([key, value]) => annotations[key] === value) &&
        !Object.keys(annotations).some((key) => IN_CLUSTER_ANNOTATION.test(key))
    );
}

export interface TargetFacts extends Pick<ClusterFacts, "nodes" | "members" | "controlNodes" | "now"> {
    /** The Node that is about to be drained. */
    readonly nodeName: string;
    readonly remainingNames: readonly string[];
    /** The Nodes whose drain has its turn already, although it may not have begun. */
    readonly drainingNames: readonly string[];
}

/** The new workers to wait for. Empty unless the drain would take the balancers' last target, and a wait can help. */
export function findAwaitedTargets(facts: TargetFacts): NodeObject[] {
    const { nodeName, remainingNames, drainingNames, now } = facts;
    const targets = facts.nodes.filter(
        (node) => !(BALANCER_EXCLUSION_LABEL in node.labels) && !isControllerNode(node, facts),
    );
    if (!targets.some(({ name }) => name === nodeName)) return [];
    const others = targets.filter(({ name }) => name !== nodeName && !drainingNames.includes(name));
    if (others.some(({ ready, readySince }) => ready && now - readySince >= REGISTRATION_SECONDS * 1000)) return [];
    // A NotReady worker is awaited too, because a new Node flaps about a minute after it registers (observed.md 1).
    return others.filter(({ name }) => remainingNames.includes(name));
}
