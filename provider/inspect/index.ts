/** Cluster queries behind the functions that a program calls outside any resource. Nothing here imports Pulumi. */
export { parseClusterQueryInputs, parseKubeconfigInputs } from "../inputs/query-inputs";
export { queryCluster } from "./cluster";
export { fetchKubeconfig } from "./kubeconfig";
export { isPendingControllerError } from "./pending-controllers";
export { withPinnedServer } from "./pinned-server";
export type { ClusterReport, LockReport, MemberReport, NodeReport, OperationReport, Owner } from "./report";
