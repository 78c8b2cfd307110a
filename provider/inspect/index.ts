/** Looks at a cluster for who is no resource: the functions of a program. Nothing here knows Pulumi. */
export { clusterInputs, kubeconfigInputs } from "../inputs/functions";
export { lookAtCluster } from "./cluster";
export { kubeconfigOf } from "./kubeconfig";
export { awaitsController } from "./pending";
export { withPinnedServer } from "./pinned-server";
export type { ClusterReport, LockReport, MemberReport, NodeReport, OperationReport, Owner } from "./report";
