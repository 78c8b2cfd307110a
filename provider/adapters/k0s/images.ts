import { listDisabledComponents } from "../../model/machine/flags";
import type { ImageSettings } from "../../model/settings/images";
import { objectOrEmpty, objectAt } from "../../model/raw-object";

/** Reads the image settings from a controller's k0s.yaml and service arguments. */
export function imageSettingsOf(config: unknown, args: readonly string[]): ImageSettings {
    const { images, network } = objectAt(config, "spec");
    const disabledComponents = listDisabledComponents(args);
    return {
        neverPulls: objectOrEmpty(images)["default_pull_policy"] === "Never",
        runsKubeProxy:
            !disabledComponents.includes("kube-proxy") && objectAt(network, "kubeProxy")["disabled"] !== true,
        pinnedVersions: Object.fromEntries(findPinnedVersions(images, [])),
    };
}

/** Images nest at most three levels deep, as in `calico.windows.cni`. */
function findPinnedVersions(section: unknown, path: readonly string[]): [string, string][] {
    const { version, ...subsections } = objectOrEmpty(section);
    if (typeof version === "string") return version === "" ? [] : [[path.join("."), version]];
    return path.length === 3
        ? []
        : Object.entries(subsections).flatMap(([name, value]) => findPinnedVersions(value, [...path, name]));
}
