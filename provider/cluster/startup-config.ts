import type { HostView } from "../adapters/host";
import { CONFIG_PATH } from "../adapters/k0s/paths";
import { RUNTIME_CONFIG } from "../adapters/kube/local-api-server";
import type { Deadline } from "../basics/deadline";
import { RefusedError } from "../basics/errors";
import { readYaml, type RuntimeConfig, UnusableHelper } from "./controller";

/**
 * The k0s.yaml that a controller reads at its next start. Without that file, the configuration in force is returned.
 */
export async function readStartupConfig(
    host: HostView,
    deadline: Deadline,
): Promise<{ readonly path: string; readonly config: unknown }> {
    try {
        const { spec } = ((await readYaml(host, RUNTIME_CONFIG, deadline)) ?? {}) as RuntimeConfig;
        const reportedPath = spec?.k0sVars?.StartupConfigPath;
        const path = reportedPath?.startsWith("/") === true ? reportedPath : CONFIG_PATH;
        return { path, config: (await readYaml(host, path, deadline)) ?? spec?.nodeConfig };
    } catch (error) {
        if (!(error instanceof UnusableHelper)) throw error;
        const advice = "Repair the file, then run `pulumi up` again.";
        throw new RefusedError({ stage: "reading k0s.yaml", host: host.address, what: error.message, advice });
    }
}
