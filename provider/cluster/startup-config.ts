import type { HostView } from "../adapters/host";
import { CONFIG_PATH } from "../adapters/k0s/paths";
import { RUNTIME_CONFIG } from "../adapters/kube/local-api-server";
import type { Deadline } from "../basics/deadline";
import { RefusedError } from "../basics/errors";
import { usesDynamicConfig } from "../model/machine/flags";
import { readYaml, type RuntimeConfig } from "./config-files";
import type { ClusterConnection } from "./controller";
import { UnusableHelper } from "./unusable-helper";

/**
 * Reads the k0s.yaml that a controller will load at its next start. If that file is missing, returns the configuration
 * of the running k0s process.
 */
export async function readStartupConfig(
    host: HostView,
    deadline: Deadline,
): Promise<{ readonly path: string; readonly config: unknown }> {
    try {
        // While k0s runs, the file `RUNTIME_CONFIG` holds its loaded configuration and the path of its k0s.yaml.
        const { spec } = ((await readYaml(host, RUNTIME_CONFIG, deadline)) ?? {}) as RuntimeConfig;
        const reportedPath = spec?.k0sVars?.StartupConfigPath;
        const path = reportedPath?.startsWith("/") === true ? reportedPath : CONFIG_PATH;
        return { path, config: (await readYaml(host, path, deadline)) ?? spec?.nodeConfig };
    } catch (error) {
        // `readYaml` throws `UnusableHelper` if a file is not valid YAML.
        if (!(error instanceof UnusableHelper)) throw error;
        const advice = "Repair the file, then run `pulumi up` again.";
        throw new RefusedError({ stage: "reading k0s.yaml", host: host.address, what: error.message, advice });
    }
}

/** The configuration from which k0s takes its cluster-wide settings: the ClusterConfig object, or else k0s.yaml. */
export async function readClusterWideConfig({
    config,
    helperControllerFacts: { args = [] },
    kube,
}: ClusterConnection): Promise<unknown> {
    return (usesDynamicConfig(args) ? await kube.dynamicConfig() : undefined) ?? config;
}
