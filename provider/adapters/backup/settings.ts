import { usesDynamicConfig } from "../../model/machine/flags";
import type { NodeInputs } from "../../model/inputs";
import type { RestoredSettings } from "../../model/recovery/restore";
import { apiAccessOf, externalHostOf } from "../k0s/api-address";
import { configForJoiner } from "../k0s/config";
import { buildRestoredFlags } from "../k0s/restored-flags";
import { parseK0sYaml } from "../k0s/yaml";
import type { Archive } from "./archive";

/** The k0s configuration of a controller that is restored from `archive`, and how workers will reach its API. */
export function restoredSettings(
    archive: Pick<Archive, "config" | "dynamicConfig" | "flags">,
    inputs: NodeInputs,
): RestoredSettings {
    // The backup may come from another host. As for a joining controller, replace the host-specific settings of
    // k0s.yaml and merge in the user's `k0sConfig`.
    const config = parseK0sYaml(configForJoiner(archive.config, { address: inputs.host }, inputs.k0sConfig));
    const flags = buildRestoredFlags(inputs, inputs.host, archive.flags);
    const isDynamic = usesDynamicConfig(flags);
    // With dynamic configuration, k0s reads cluster-wide settings, such as node-local load balancing, from the
    // ClusterConfig object (`archive.dynamicConfig`). The external address (`spec.api`) always comes from k0s.yaml.
    const clusterWideConfig = (isDynamic ? archive.dynamicConfig : undefined) ?? config;
    const externalHost = externalHostOf(config);
    return {
        config,
        apiAccess: externalHost === undefined ? apiAccessOf(clusterWideConfig) : "external",
        externalHost,
        formerExternalHost: externalHostOf(archive.config),
    };
}
