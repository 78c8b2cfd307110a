import { valuesOf } from "../../model/flags";
import type { ImageSettings } from "../../model/images";
import { treeOf } from "../tree";

/** Reads the image settings from a controller's k0s.yaml and service arguments. */
export function imageSettingsOf(config: unknown, args: readonly string[]): ImageSettings {
    const { images, network } = treeOf(treeOf(config)["spec"]);
    const disabled = valuesOf(args, "--disable-components").flatMap((list) => list.split(","));
    return {
        neverPulls: treeOf(images)["default_pull_policy"] === "Never",
        runsKubeProxy: !disabled.includes("kube-proxy") && treeOf(treeOf(network)["kubeProxy"])["disabled"] !== true,
        pinned: Object.fromEntries(pinsIn(images, [])),
    };
}

/** Images nest at most three levels deep, as in `calico.windows.cni`. */
function pinsIn(section: unknown, path: readonly string[]): [string, string][] {
    const { version, ...inner } = treeOf(section);
    if (typeof version === "string") return version === "" ? [] : [[path.join("."), version]];
    return path.length === 3 ? [] : Object.entries(inner).flatMap(([name, value]) => pinsIn(value, [...path, name]));
}
