/** Connects a join token's operations to the cluster. */
import type { Deadline } from "../basics/deadline";
import { rowLog } from "../basics/diagnostics";
import { isFailure } from "../basics/errors";
import type { Log } from "../basics/log";
import type { ClusterConnection } from "../cluster/helper";
import { expandControllers } from "../inputs/controllers";
import { withClusterConnection } from "../inspect/cluster-connection";
import type { ClusterInputs, ControllerAddress } from "../model/inputs";
import { JOIN_TOKEN_TYPE, type JoinTokenInputs, type JoinTokenState } from "../model/options/join-token";
import { buildResourceUrn, parseOwner } from "../model/program/owner";
import { loadHostKeys, pinnedKeyAt } from "../operations/reconcile/host-keys";
import type { Run } from "../run/run";

type Action<T> = (connection: ClusterConnection, deadline: Deadline) => Promise<T>;

export function logOf({ owner }: JoinTokenInputs): Log {
    return rowLog({ name: parseOwner(owner).name, urn: buildResourceUrn(owner, JOIN_TOKEN_TYPE) }, "info");
}

export function clusterOf({ cluster }: JoinTokenInputs): ClusterInputs {
    return expandControllers({ cluster })["cluster"] as ClusterInputs;
}

/** Connects to whichever cluster the inputs lead to. */
export async function withListedCluster<T>(
    run: Run,
    inputs: JoinTokenInputs,
    action: Action<T>,
    { shouldRetryConnect = false, cluster = clusterOf(inputs) } = {},
): Promise<T> {
    await loadHostKeys(run, inputs.owner);
    const caller = {
        name: parseOwner(inputs.owner).name,
        onLogLine: (line: string): void => logOf(inputs).line(line, "debug"),
        shouldRetryConnect,
        pinnedKeyAt: (host: string) => pinnedKeyAt(run, host),
        // A read-only caller may be given an inspection that predates this run's changes.
        modifiesCluster: true,
    };
    return withClusterConnection({ cluster, timeout: inputs.timeout }, caller, action);
}

/**
 * Connects to the cluster that issued a stored token. A refresh or delete gets only the state, whose controllers or
 * keys may have been replaced, so those of the run's other resources are used too. If no controller serves that cluster,
 * the stored controllers are used whatever they serve: **the action must compare the cluster's ID.**
 */
export async function withIssuingCluster<T>(run: Run, state: JoinTokenState, action: Action<T>): Promise<T> {
    const { clusterId } = state;
    const { id: _, caFingerprint: _ca, ...stored } = clusterOf(state);
    const current = [
        ...run.joinTokens.applied
            .filter((token) => token.clusterId === clusterId)
            .flatMap((token) => clusterOf(token).controllers),
        ...run.outputs.controllers
            .listInCluster(clusterId)
            .map(({ outs: { host, connection } }) => ({ host, connection })),
    ];
    // The second list is read late, because a refresh reveals the other resources meanwhile.
    const lists: (() => readonly ControllerAddress[])[] = [
        () => (current.length > 0 ? current : stored.controllers),
        () => run.controllers.findLinked(clusterId, []),
    ];
    const progress = { hasConnected: false };
    const trackedAction: Action<T> = (...args) => {
        progress.hasConnected = true;
        return action(...args);
    };
    for (const list of lists) {
        try {
            return await withListedCluster(run, state, trackedAction, {
                cluster: { ...stored, id: clusterId, controllers: list() },
            });
        } catch (error) {
            if (progress.hasConnected || !isFailure(error)) throw error;
        }
    }
    return withListedCluster(run, state, action, { cluster: stored });
}
