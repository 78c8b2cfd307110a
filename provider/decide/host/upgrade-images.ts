/** Detects pinned images that an upgrade would not update, and airgap bundles that lack the new release's images. */
import { formatMessage } from "../../basics/message";
import { isSameKubernetesVersion, minorsBehind } from "../../model/versions/k0s-version";
import type { ImageSettings } from "../../model/settings/images";
import type { DaemonSet } from "../../model/checks/system-pods";
import type { VersionChange } from "../upgrade/plan-upgrade";

/**
 * Warns about images whose version is set in `spec.images`, because k0s does not update them. A difference in the patch
 * version alone causes no warning.
 */
export function pinnedImagesWarning(
    { pinnedVersions }: ImageSettings,
    { from, to }: VersionChange,
): string | undefined {
    // kube-proxy's tag is a Kubernetes version, so it can be compared with the target. The other images have their own
    // version schemes, so they are reported on every minor upgrade.
    const stalePins = Object.entries(pinnedVersions).filter(([name, version]) =>
        name === "kubeproxy" ? minorsBehind(version, to) !== 0 : minorsBehind(from, to) > 0,
    );
    if (stalePins.length === 0) return undefined;
    return formatMessage({
        what: `\`spec.images\` pins ${stalePins.map((pin) => pin.join(" ")).join(", ")}, which the upgrade does not change`,
        advice: [
            `Compare with \`k0s airgap list-images\` of ${to}.`,
            "Or remove the versions to follow k0s's defaults.",
        ],
    });
}

/**
 * True if the nodes must get the release's default kube-proxy image from an airgap bundle. That image is tagged with
 * the Kubernetes version, so the checks below use it to recognise which release a bundle belongs to.
 */
export function expectsKubeProxyImage({ neverPulls, pinnedVersions, runsKubeProxy }: ImageSettings): boolean {
    return neverPulls && runsKubeProxy && !("kubeproxy" in pinnedVersions);
}

/** The tag of the image that kube-proxy's new pods get. */
export function deployedKubeProxyTag(daemonSets: readonly DaemonSet[]): string | undefined {
    return kubeProxyTags(daemonSets.find(({ name }) => name === "kube-proxy")?.images ?? [])[0];
}

/**
 * True if no airgap bundle has kube-proxy for this version. `bundles` lists the images of each bundle, or undefined for
 * an unreadable bundle.
 *
 * The caller looks for the old release's images on a controller that joins with a newer release. Such a controller
 * needs the images of both releases. A lone unreadable bundle is therefore taken to hold only the new release. If there
 * are several bundles, an unreadable bundle is assumed to have the image.
 */
export function lacksKubeProxy(bundles: readonly (readonly string[] | undefined)[], version: string): boolean {
    return !bundles.some((images) => (images === undefined ? bundles.length > 1 : hasKubeProxy(images, version)));
}

export function hasKubeProxy(images: readonly string[], version: string): boolean {
    return kubeProxyTags(images).some((tag) => isSameKubernetesVersion(tag, version));
}

function kubeProxyTags(images: readonly string[]): string[] {
    return images.flatMap((image) => /\/kube-proxy:(v[^@]+)/.exec(image)?.[1] ?? []);
}

/** `images` are the names of the images in the node's containerd. */
export function missingImagesWarning(images: readonly string[], targetVersion: string): string | undefined {
    if (hasKubeProxy(images, targetVersion)) return undefined;
    return formatMessage({
        what: `this node has no kube-proxy image for k0s ${targetVersion}, so its upgraded system pods will not start`,
        evidence: "the cluster pulls no images (default_pull_policy: Never)",
        advice: "Add that release's airgap bundle to `files`.",
    });
}
