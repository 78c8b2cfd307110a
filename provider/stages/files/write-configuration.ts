import { configForJoiner } from "../../adapters/k0s/config";
import { extraSansFor } from "../../adapters/k0s/host-sans";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { resolveServerName } from "../../adapters/ssh/server-name";
import type { Deadline } from "../../basics/deadline";
import { PRESERVE_DIRECTORY } from "../../model/machine/directory-entries";
import { type HostContext, type InstallContext, type HostOperation, declarerOf } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

export const CONFIG_MODE = 0o600;

/**
 * Writes the k0s.yaml of a joining controller, and returns the path for the log. If c2 joins c1, this step starts from
 * c1's k0s.yaml, replaces c1's host-specific settings with c2's addresses, and merges in the input `k0sConfig`.
 *
 * k0s.yaml may refer to other files, such as certificates. Those files are copied separately: see `planConfiguration`.
 */
export const writeConfiguration = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: InstallContext | HostOperation, deadline: Deadline) => {
        await operation.target.writeFile(
            CONFIG_PATH,
            await renderJoinConfig(operation, deadline),
            CONFIG_MODE,
            deadline,
        );
        return CONFIG_PATH;
    },
);

/** Keeps a copy of a k0s.yaml with manual changes that are about to be overwritten. */
export async function preserveConfig(
    { target, hostFacts, log }: HostContext,
    path: string,
    deadline: Deadline,
    name = "k0s.yaml",
): Promise<void> {
    const content = await target.readFile(path, deadline);
    if (content === undefined) return;
    const copyPath = `${PRESERVE_DIRECTORY}/${name}.${hostFacts.clock}`;
    await target.writeFile(copyPath, content, CONFIG_MODE, deadline);
    log.warn(`${path} is replaced; its copy is ${copyPath}`);
}

export async function renderJoinConfig(operation: InstallContext | HostOperation, deadline: Deadline): Promise<string> {
    const { cluster, inputs, hostFacts, peerAddress } = operation;
    // The API server's certificate must also cover the name or address at which SSH reaches this host.
    const sans = extraSansFor(await resolveServerName(inputs.host, inputs.connection, deadline), hostFacts.addresses);
    // A bootstrap or a restore has no running cluster.
    const declarer = "clusterFacts" in operation ? declarerOf(operation) : undefined;
    return configForJoiner(cluster.config, { address: peerAddress, sans }, inputs.k0sConfig, declarer);
}
