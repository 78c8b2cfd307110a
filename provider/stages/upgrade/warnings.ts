/** Warnings about upgrade risks that are not certain enough to refuse the upgrade. */
import { formatMessage } from "../../basics/message";
import { CONTAINERD_CONFIG, isManagedByK0s } from "../../adapters/k0s/containerd-config";
import { apiAccessOf } from "../../adapters/k0s/api-address";
import { imageSettingsOf } from "../../adapters/k0s/images";
import { reasonOf, recover } from "../../basics/errors";
import { shortList } from "../../basics/text";
import type { ClusterConnection } from "../../cluster/helper";
import { readClusterWideConfig } from "../../cluster/startup-config";
import { expectsKubeProxyImage, missingImagesWarning, pinnedImagesWarning } from "../../decide/host/upgrade-images";
import { exceedsSupportedSkew } from "../../decide/host/worker-config";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import type { ImageSettings } from "../../model/settings/images";
import { crossesMinor, isOlder, minorsBehind } from "../../model/versions/k0s-version";
import type { HostOperation, HostContext } from "../operation";
import { warnIfDefined } from "../stage";
import { commandDeadline } from "../timing";
import { k0sPathIfContainerdRuns } from "./image-bundles";
import { nodesThatCount } from "../../decide/health/other-nodes";

/** Logs the cluster-wide warnings. Called only for the first controller that is upgraded. */
export async function warnAboutCluster(operation: HostOperation, change: VersionChange): Promise<void> {
    warnIfDefined(operation, pinnedImagesWarning(await readImageSettings(operation.cluster), change));
    warnIfDefined(operation, kubeletSkewWarning(operation, change));
    const outdatedNodes = nodesThatCount(operation.clusterFacts, "cut-off")
        .filter(({ kubeletVersion = "" }) => exceedsSupportedSkew(kubeletVersion, change.to))
        .map(({ name }) => name);
    if (outdatedNodes.length === 0) return;
    const skew = `${shortList(outdatedNodes)} will be more than one minor version behind the controllers`;
    warnIfDefined(
        operation,
        formatMessage({ what: `${skew}, which k0s does not support`, advice: "Upgrade or replace them." }),
    );
}

/** Before 1.34, a controller's kubelet uses the load balancer instead of its own API server (k0sproject/k0s#6202). */
function kubeletSkewWarning(
    { inputs, cluster, clusterFacts }: HostOperation,
    { from, to }: VersionChange,
): string | undefined {
    const usesLoadBalancer = clusterFacts.members.length > 1 && apiAccessOf(cluster.config) !== "controllers";
    if (inputs.role !== "controller+worker" || !usesLoadBalancer || !crossesMinor(from, to, 33)) return undefined;
    return formatMessage({
        what:
            "do not leave this upgrade unfinished: a kubelet may reach an older API server, which Kubernetes " +
            "does not support",
        evidence:
            `until all controllers run k0s ${to}, the load balancer may send the kubelet of an upgraded ` +
            "controller to an older one",
    });
}

/** The version whose images the nodes must hold for an upgrade to `to`. Undefined if they need none in advance. */
export async function findRequiredImageVersion(cluster: ClusterConnection, to: string): Promise<string | undefined> {
    if (!expectsKubeProxyImage(await readImageSettings(cluster))) return undefined;
    // kube-proxy has the controllers' version, even on a worker that runs an older k0s.
    const { k0sVersion } = cluster.helperControllerFacts;
    return isOlder(to, k0sVersion) ? k0sVersion : to;
}

/** Called once the nodes have imported their bundles. */
export async function warnOfMissingImages(
    machines: readonly HostContext[],
    version: string | undefined,
): Promise<void> {
    if (version === undefined) return;
    await Promise.all(machines.map(async (machine) => warnIfDefined(machine, await imagesWarning(machine, version))));
}

async function imagesWarning(machine: HostContext, to: string): Promise<string | undefined> {
    const binary = k0sPathIfContainerdRuns(machine);
    if (binary === undefined) return undefined;
    const images = machine.target.assets.listImages(binary, [], commandDeadline());
    const warning = images.then(({ names }) => missingImagesWarning(names, to));
    return recover(warning, "any", (error) => `could not check the node's images: ${reasonOf(error)}`);
}

/** k0s writes the sandbox image only into a containerd.toml that it manages. */
export async function warnOfCustomContainerdConfig(machine: HostContext, { from, to }: VersionChange): Promise<void> {
    if (minorsBehind(from, to) === 0 || k0sPathIfContainerdRuns(machine) === undefined) return;
    const content = await machine.target.readFile(CONTAINERD_CONFIG, commandDeadline());
    if (content === undefined || isManagedByK0s(content.toString("utf8"))) return;
    warnIfDefined(
        machine,
        formatMessage({
            what: `k0s does not manage ${CONTAINERD_CONFIG}, so the upgrade does not update it`,
            advice:
                `Check that it suits the containerd of k0s ${to}, and that the node can still get the pause image ` +
                "that containerd then uses.",
        }),
    );
}

export async function readImageSettings(cluster: ClusterConnection): Promise<ImageSettings> {
    return imageSettingsOf(await readClusterWideConfig(cluster), cluster.helperControllerFacts.args ?? []);
}
