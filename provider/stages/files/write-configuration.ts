import { configForJoiner } from "../../adapters/k0s/config";
import { extraSansFor } from "../../adapters/k0s/host-sans";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { resolveServerName } from "../../adapters/ssh/server-name";
import type { Deadline } from "../../basics/deadline";
import type { InstallContext } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const CONFIG_MODE = 0o600;

/**
 * Writes a joining controller's k0s.yaml: a copy of an existing controller's, with this node's addresses instead of the
 * host-specific settings, merged with `k0sConfig`. `planConfiguration` has already handled the files that it refers to.
 */
export const writeConfiguration = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: InstallContext, deadline: Deadline) => {
        const { target, cluster, inputs, hostFacts, peerAddress } = operation;
        const sans = extraSansFor(
            await resolveServerName(inputs.host, inputs.connection, deadline),
            hostFacts.addresses,
        );
        const config = configForJoiner(cluster.config, { address: peerAddress, sans }, inputs.k0sConfig);
        await target.writeFile(CONFIG_PATH, config, CONFIG_MODE, deadline);
        return CONFIG_PATH;
    },
);
