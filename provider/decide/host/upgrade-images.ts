/** Detects pinned images that an upgrade would not update, and airgap bundles that lack the new release's images. */
import { isSameKubernetesVersion, minorsBehind } from "../../model/k0s-version";
import type { ImageSettings } from "../../model/images";
import type { DaemonSet } from "../../model/system-pods";
import type { VersionChange } from "../plans/plan-upgrade";

/**
 * Warns about images whose version is set in `spec.images`, because k0s does not update them. A difference in the patch
 * version alone causes no warning.
 */
export function pinnedImagesWarning(
    { pinnedVersions }: ImageSettings,
    { from, to }: VersionChange,
): string | undefined {
    const stalePins = Object.entries(pinnedVersions).filter(([name, version]) =>
        name === "kubeproxy" ? minorsBehind(version, to) !== 0 : minorsBehind(from, to) > 0,
    );
    if (stalePins.length === 0) return undefined;
    return (
        `\`spec.images\` pins ${stalePins.map((pin) => pin.join(" ")).join(", ")}, which the upgrade does not change. ` +
        `Compare with \`k0s airgap list-images\` of ${to}, or remove the versions to follow k0s's defaults.`
    );
}

/** kube-proxy is tagged with the Kubernetes version, so its image shows whether a node has the new release's bundle. */
export function expectsKubeProxyImage({ neverPulls, pinnedVersions, runsKubeProxy }: ImageSettings): boolean {
    return neverPulls && runsKubeProxy && !("kubeproxy" in pinnedVersions);
}

/** The tag of the image that kube-proxy's new pods get. */
export function deployedKubeProxyTag(daemonSets: readonly DaemonSet[]): string | undefined {
    return kubeProxyTags(daemonSets.find(({ name }) => name === "kube-proxy")?.images ?? [])[0];
}

/**
 * True if no airgap bundle has kube-proxy for this version. `bundles` lists the images of each bundle, or undefined for
 * an unreadable one. An unreadable bundle is assumed to have the image, unless it is the only bundle.
 */
export function lacksKubeProxy(bundles: readonly (readonly string[] | undefined)[], version: string): boolean {
    return !bundles.some((images) => (images === undefined ? bundles.length > 1 : hasKubeProxy(images, version)));
}

function hasKubeProxy(images: readonly string[], version: string): boolean {
    return kubeProxyTags(images).some((tag) => isSameKubernetesVersion(tag, version));
}

function kubeProxyTags(images: readonly string[]): string[] {
    return images.flatMap((image) => /\/kube-proxy:(v[^@]+)/.exec(image)?.[1] ?? []);
}

export function missingImagesWarning(images: readonly string[], targetVersion: string): string | undefined {
    if (hasKubeProxy(images, targetVersion)) return undefined;
    return (
        `the cluster pulls no images (default_pull_policy: Never), and this node has no kube-proxy image for k0s ${targetVersion}. ` +
        "Its upgraded system pods will not start: add that release's airgap bundle to `files`."
    );
}
