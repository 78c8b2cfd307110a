import { openHost } from "../adapters/ssh/pool";
import { Deadline } from "../basics/deadline";
import { MkeError } from "../basics/errors";
import { silentLog } from "../basics/log";
import { connectCluster } from "../cluster/helper";
import { shareAddress } from "../model/addresses";
import type { NodeInputs } from "../model/inputs";
import { otherClusterError } from "../model/refusals";
import { inputsOf, type NodeOutputs } from "../state/outputs";
import { glanceSeconds } from "./session";

/**
 * Refuses an update whose new controllers serve another cluster (safety.md 1). The update itself would skip them, find the old
 * cluster through the state, and store a list that no later run can use.
 */
export async function requireSameCluster(olds: NodeOutputs, inputs: NodeInputs): Promise<void> {
    const hostsOf = ({ cluster }: NodeInputs): string[] => cluster.controllers.map(({ host }) => host);
    if (olds.clusterId === undefined || shareAddress(hostsOf(inputs), hostsOf(inputsOf(olds)))) return;
    const listed = await clusterBehind(inputs);
    if (listed !== undefined && listed !== olds.clusterId) throw otherClusterError(olds, listed);
}

/** Undefined if no listed controller can be asked; the update then reports that, or stores its inputs. */
async function clusterBehind(inputs: NodeInputs): Promise<string | undefined> {
    const request = { candidates: inputs.cluster.controllers, target: undefined, pins: {}, openHost, log: silentLog };
    try {
        const cluster = await connectCluster(request, Deadline.afterSeconds(glanceSeconds(inputs)));
        cluster.close();
        return cluster.helperFacts.clusterId;
    } catch (error) {
        if (error instanceof MkeError) return undefined;
        throw error;
    }
}
