import { relabelSelinux } from "../stages/files/label-selinux";
import { runAfterAdd } from "../stages/hooks";
import { installEtcdMaintenance } from "../stages/membership/etcd-maintenance";
import type { HostOperation } from "../stages/operation";
import { pipeline, type Steps } from "./pipeline";

/** What every new node's host needs once k0s runs, even if its join is never resumed. */
export function finishHostSetup(...beforeHook: Steps<HostOperation>[]): Steps<HostOperation> {
    const installServices = pipeline(({ kind }: HostOperation) => kind === "controller" && installEtcdMaintenance);
    return [relabelSelinux, installServices, beforeHook, runAfterAdd];
}
