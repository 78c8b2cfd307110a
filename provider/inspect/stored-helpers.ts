/**
 * A new image gives every controller a new machine. The program then lists only hosts that have yet to join, and only the
 * stack's state leads to the cluster.
 */
import { parseHostKey } from "../adapters/ssh/host-key";
import type { Deadline } from "../basics/deadline";
import { isFailure } from "../basics/errors";
import { omitUndefined } from "../basics/omit-undefined";
import { type ClusterConnection, connectCluster, type HelperRequest } from "../cluster/helper";
import type { StoredCluster } from "../decide/inventory/stored-cluster";
import { haveCommonAddress } from "../model/addresses";
import { ANY_HOST_KEY } from "../model/inputs";
import { addressOf } from "../operations/inventory/previous-controllers";
import { supplyHostKeys, toPinnedNode } from "../operations/reconcile/host-keys";
import { Run } from "../run/run";

export type StoredHelpers = StoredCluster<{
    readonly host?: string | undefined;
    readonly hostKey?: string | undefined;
}>;

/** Looks up a controller's pin. Its declaration overrides the state, also if it is replaced during the query's retries. */
export function hostKeysOf({ controllers, referred }: StoredHelpers): (address: string) => string | undefined {
    const storedKeyAt = supplyHostKeys(new Run(), controllers.map(toPinnedNode));
    return (address) => {
        const { hostKey } = referred.find(({ host = "" }) => haveCommonAddress([host], [address])) ?? {};
        const storedKey = storedKeyAt(address);
        if (hostKey === undefined || storedKey === undefined) return storedKey;
        return hostKey === ANY_HOST_KEY ? undefined : parseHostKey(hostKey, address).fingerprint;
    };
}

export function isJoiner(stored: StoredHelpers | undefined, host: string): boolean {
    return stored?.joiners.some((joiner) => haveCommonAddress([joiner.host ?? ""], [host])) === true;
}

/** Tries the stored controllers after the listed ones. All must belong to the stored cluster. */
export async function connectThroughState(
    request: HelperRequest,
    stored: StoredHelpers,
    deadline: Deadline,
): Promise<ClusterConnection> {
    const listed = request.candidates;
    const listedHosts = listed.map(({ host }) => host);
    const unlisted = listed
        .slice(0, 1)
        .flatMap(({ connection: { hostKey: _, ...credentials } }) =>
            stored.controllers
                .flatMap((controller) => addressOf(controller, credentials) ?? [])
                .filter(({ host }) => !haveCommonAddress([host], listedHosts)),
        );
    const candidates = [...listed, ...unlisted];
    const expectedCluster = { ...omitUndefined({ clusterId: stored.id }), ...request.expectedCluster };
    try {
        return await connectCluster({ ...request, candidates, expectedCluster }, deadline);
    } catch (error) {
        const members = candidates.filter(({ host }) => !isJoiner(stored, host));
        if (!isFailure(error) || members.length === candidates.length) throw error;
        // A host in the middle of its join looks like a broken member, so only the others can show an outage.
        if (members.length > 0) return connectCluster({ ...request, candidates: members, expectedCluster }, deadline);
        if (error.concern !== "quorum") throw error;
        const what = "no listed controller has joined yet";
        throw error.withDetails({
            what,
            advice: "Fix the errors of their resources, and run again.",
            concern: undefined,
        });
    }
}
