import { configForJoiner } from "../../adapters/k0s/config";
import { sansFor } from "../../adapters/k0s/host-sans";
import { CONFIG_PATH } from "../../adapters/k0s/paths";
import { serverNameOf } from "../../adapters/ssh/server-name";
import type { Deadline } from "../../basics/deadline";
import type { Installation } from "../operation";
import { stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

const CONFIG_MODE = 0o600;

/**
 * Writes the controller's k0s.yaml: the helper's, stripped of what belongs to the helper, with the joiner's addresses and name, and
 * the user's `k0sConfig` over it. The files it refers to were seen to before (`planConfiguration`).
 */
export const writeConfiguration = stage(
    "writing configuration",
    COMMAND_SECONDS,
    async (operation: Installation, deadline: Deadline) => {
        const { target, cluster, inputs, hostFacts, peerAddress } = operation;
        const sans = sansFor(await serverNameOf(inputs.host, inputs.connection, deadline), hostFacts.addresses);
        const config = configForJoiner(cluster.config, { address: peerAddress, sans }, inputs.k0sConfig);
        await target.writeFile(CONFIG_PATH, config, CONFIG_MODE, deadline);
        return CONFIG_PATH;
    },
);
