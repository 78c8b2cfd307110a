/** Cluster queries behind the functions that a program calls outside any resource. Nothing here imports Pulumi. */
export { clusterInputs, kubeconfigInputs } from "../inputs/functions";
export { queryCluster } from "./cluster";
export { kubeconfigOf } from "./kubeconfig";
export { awaitsController } from "./pending";
export { withPinnedServer } from "./pinned-server";
export type { ClusterReport, LockReport, MemberReport, NodeReport, OperationReport, Owner } from "./report";
