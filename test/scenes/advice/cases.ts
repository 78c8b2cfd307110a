import { CLUSTER_CASES } from "./cluster-cases";
import { ETCD_CASES } from "./etcd-cases";
import { HOST_CASES } from "./host-cases";
import type { AdviceCase } from "./operator";
import { POD_CASES } from "./pod-cases";
import { UPGRADE_CASES } from "./upgrade-cases";

export const CASES: readonly AdviceCase[] = [
    ...ETCD_CASES,
    ...HOST_CASES,
    ...CLUSTER_CASES,
    ...UPGRADE_CASES,
    ...POD_CASES,
];
