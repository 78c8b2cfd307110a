import { allFlagValues } from "../../model/flags";
import type { NodeInputs } from "../../model/inputs";
import type { RestoredSettings } from "../../model/restore";
import { apiAccessOf, externalHostOf } from "../k0s/api-address";
import { configForJoiner } from "../k0s/config";
import { buildRestoredFlags } from "../k0s/restored-flags";
import { parseK0sYaml } from "../k0s/yaml";
import type { Archive } from "./archive";

/**
 * The k0s configuration that a restored controller will have, and how workers will reach its API. `spec.api` always
 * comes from k0s.yaml. Node-local load balancing is a cluster-wide setting, so it comes from the backup's dynamic
 * configuration if that feature is enabled.
 */
export function restoredSettings(
    archive: Pick<Archive, "config" | "dynamicConfig" | "flags">,
    inputs: NodeInputs,
): RestoredSettings {
    const config = parseK0sYaml(configForJoiner(archive.config, { address: inputs.host }, inputs.k0sConfig));
    const flags = buildRestoredFlags(inputs, inputs.host, archive.flags);
    const isDynamic = allFlagValues(flags, "--enable-dynamic-config").at(-1) === "true";
    const clusterWideConfig = (isDynamic ? archive.dynamicConfig : undefined) ?? config;
    const externalHost = externalHostOf(config);
    return {
        config,
        apiAccess: externalHost === undefined ? apiAccessOf(clusterWideConfig) : "external",
        externalHost,
        formerExternalHost: externalHostOf(archive.config),
    };
}
