import type { HostView } from "../adapters/host";
import { requireStableCluster } from "../stages/checks/check-cluster";
import { checkReachability } from "../stages/checks/check-reachability";
import { checkVersionsToInstall } from "../stages/checks/check-versions";
import { checkKonnectivity } from "../stages/checks/load-balancing";
import { preflight } from "../stages/checks/preflight";
import { verifySource } from "../stages/checks/verify-source";
import { checkFiles } from "../stages/files/program-files";
import { tellImages } from "../stages/files/configuration-notes";
import { foreseeRegistration } from "../stages/mke/update-mke-config";
import type { HostOperation } from "../stages/operation";

/**
 * What MKE 4 checks before a blank host receives k0s, for either role; nothing is changed. `controllers` are those that
 * try their way to the host (safety.md 16).
 */
export async function checkBeforeJoin(operation: HostOperation, controllers: readonly HostView[]): Promise<void> {
    await preflight(operation);
    await tellImages(operation);
    await checkVersionsToInstall(operation);
    await checkFiles(operation);
    await verifySource(operation);
    await foreseeRegistration(operation);
    await requireStableCluster(operation, { nodeNames: [operation.nodeName], memberIds: [] });
    await checkReachability(operation, controllers);
    await checkKonnectivity(operation);
}
