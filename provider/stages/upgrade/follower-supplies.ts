/** A worker without a version of its own has no source either, so it can follow only with what the cluster offers. */
import { listBundleImages } from "../../adapters/local/bundle-images";
import type { ClusterConnection } from "../../cluster/helper";
import { expectsKubeProxyImage, hasKubeProxy } from "../../decide/host/upgrade-images";
import { installedVersion } from "../../decide/upgrade/plan-upgrade";
import type { HostFile } from "../../model/inputs";
import { imageBundlesOf } from "../../model/machine/image-bundles";
import { desiredSha256 } from "../../model/options/files";
import { isOlder, isSameKubernetesVersion } from "../../model/versions/k0s-version";
import { findUpgradePathProblem } from "../../model/versions/upgrade";
import type { HostContext } from "../operation";
import { commandDeadline } from "../timing";
import { k0sPathIfContainerdRuns } from "./image-bundles";
import { readImageSettings } from "./warnings";

/** What the upgraded controllers have. */
export interface Supplies {
    readonly cluster: ClusterConnection;
    readonly arch: string;
    readonly bundles: readonly HostFile[];
}

/** Why the worker must stay behind, and the way out. Undefined if it can follow, or has no upgrade to begin. */
export async function findMissingSupply(worker: HostContext, supplies: Supplies): Promise<string | undefined> {
    const { inputs, hostFacts } = worker;
    const [from, to] = [installedVersion(hostFacts), inputs.targetVersion];
    if (from === undefined || to === undefined || !isOlder(from, to)) return undefined;
    const pathProblem = findUpgradePathProblem(from, to, inputs);
    if (pathProblem !== undefined) return `${pathProblem}, with the worker's own \`k0s.version\``;
    if (hostFacts.arch !== supplies.arch)
        return `the controllers' binary is not for ${hostFacts.arch}; set the worker's own \`k0s.version\``;
    if (isSameKubernetesVersion(from, to) || (await hasImages(worker, to, supplies))) return undefined;
    return `the images of k0s ${to} are missing, which the new system pods need too; add that release's bundle to the worker's \`files\``;
}

async function hasImages(worker: HostContext, version: string, { cluster, bundles }: Supplies): Promise<boolean> {
    const settings = await readImageSettings(cluster);
    const binary = k0sPathIfContainerdRuns(worker);
    if (binary === undefined || (bundles.length === 0 && !settings.neverPulls)) return true;
    const ownBundles = Object.entries(imageBundlesOf(worker.inputs));
    // Only kube-proxy's default image tells one release from another.
    if (!expectsKubeProxyImage({ ...settings, neverPulls: true }))
        return bundles.every((bundle) => ownBundles.some(([, own]) => desiredSha256(own) === desiredSha256(bundle)));
    const { names } = await worker.target.assets.listImages(binary, [], commandDeadline());
    if (hasKubeProxy(names, version)) return true;
    for (const [path, bundle] of ownBundles) {
        const images = await listBundleImages(bundle);
        const isNew = worker.hostFacts.files?.[path]?.sum !== desiredSha256(bundle);
        const isShared = bundles.length === 0 || bundles.map(desiredSha256).includes(desiredSha256(bundle));
        if (images === undefined ? isNew && isShared : hasKubeProxy(images, version)) return true;
    }
    return false;
}
