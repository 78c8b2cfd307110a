import type { HostView } from "../adapters/host";
import { upgradeByJoin } from "../decide/plans/upgrade-by-join";
import { etcdStep } from "../model/etcd-upgrade";
import { requireStableCluster } from "../stages/checks/check-cluster";
import { checkReachability } from "../stages/checks/check-reachability";
import { checkVersionsToInstall } from "../stages/checks/check-versions";
import { checkKonnectivity } from "../stages/checks/load-balancing";
import { preflight } from "../stages/checks/preflight";
import { tryBinarySource, verifySource } from "../stages/checks/verify-source";
import { checkWorkerProfile } from "../stages/checks/worker-config";
import { checkFiles } from "../stages/files/program-files";
import { tellImages } from "../stages/files/configuration-notes";
import { foreseeRegistration } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { pipeline, step } from "./pipeline";

/**
 * What MKE 4 checks before a blank host receives k0s, for either role; nothing is changed. `controllers` are those that
 * try their way to the host (safety.md 16).
 */
export const checkBeforeJoin = pipeline(({ nodeName }: HostOperation, controllers: readonly HostView[]) => [
    preflight,
    tellImages,
    checkVersionsToInstall,
    step(checkEtcdForJoin, controllers),
    checkWorkerProfile,
    checkFiles,
    verifySource,
    foreseeRegistration,
    step(requireStableCluster, { nodeNames: [nodeName], memberIds: [] }),
    step(checkReachability, controllers),
    checkKonnectivity,
]);

/** The same checks without the lock, for a host whose predecessor has not been removed yet. */
export const checkAheadOfJoin = pipeline((_: HostOperation, controllers: readonly HostView[]) => [
    preflight,
    checkVersionsToInstall,
    step(checkEtcdForJoin, controllers),
    checkWorkerProfile,
    checkFiles,
    foreseeRegistration,
    step(checkReachability, controllers),
    tryBinarySource,
]);

/** A controller that joins with the next minor version of etcd needs what an upgraded one needs. */
const checkEtcdForJoin = pipeline(({ inputs, clusterFacts }: HostOperation, hosts: readonly HostView[]) => {
    const upgrade = upgradeByJoin(inputs, clusterFacts);
    const etcd = upgrade && etcdStep(upgrade.from, upgrade.to);
    return etcd && step(checkEtcdUpgrade, { step: etcd, hosts, isFirst: upgrade.isFirst });
});
