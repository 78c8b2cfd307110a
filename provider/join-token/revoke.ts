/** Deletes a join token. It counts as revoked only once the issuing cluster reports that its Secret is gone. */
import { formatMessage } from "../basics/message";
import type { Deadline } from "../basics/deadline";
import { adviceText, CommandError, isFailure, type MkeError, RefusedError } from "../basics/errors";
import { shellQuoteIfNeeded } from "../basics/shell";
import type { ClusterConnection } from "../cluster/helper";
import { hasSurelyExpired } from "../decide/join/plan-join-token";
import { JOIN_TOKEN_TYPE, type JoinTokenInputs, type JoinTokenState } from "../model/options/join-token";
import { buildResourceUrn } from "../model/program/owner";
import { JOIN_TOKEN_ANNOTATION_PREFIX, REVOKED_TOKEN_ANNOTATION } from "../model/membership/worker-group";
import type { Run } from "../run/run";
import { logOf, withIssuingCluster } from "./connect";
import { listUnstoredTokens } from "./unstored";

const STAGE = "revoking the join token";

export async function revoke(run: Run, state: JoinTokenState): Promise<void> {
    const { tokenId, clusterId, joinAddress } = state;
    const log = logOf(state);
    if (run.clusterOf(clusterId).isDestroyed) {
        log.line(`token ${tokenId} was destroyed with its cluster`, "quiet");
        return;
    }
    try {
        const isRevoked = await withIssuingCluster(run, state, async (connection, deadline) => {
            if (connection.helperControllerFacts.clusterId !== clusterId) return false;
            await invalidate(connection, tokenId, deadline);
            await revokeUnstored(run, connection, state, deadline);
            return true;
        });
        if (isRevoked) {
            log.line(`revoked token ${tokenId}`, "quiet");
            return;
        }
    } catch (error) {
        if (!isFailure(error)) throw error;
        if (hasSurelyExpired(state, Date.now())) {
            log.line(`token ${tokenId} has expired`, "quiet");
            return;
        }
        const isRebuilt = run.joinTokens.applied.some(
            (token) => token.joinAddress === joinAddress && token.clusterId !== clusterId,
        );
        if (!isRebuilt) throw notRevokedError(error, state);
    }
    log.warn(
        formatMessage({
            what: `token ${tokenId} was not revoked: another cluster has taken the place of its controllers`,
            advice: `If cluster ${clusterId} still exists, run \`k0s token invalidate ${tokenId}\` on one of its controllers.`,
        }),
    );
}

/** Revokes the tokens that killed creates of this stack have left. */
export async function revokeUnstored(
    run: Run,
    cluster: ClusterConnection,
    inputs: JoinTokenInputs,
    deadline: Deadline,
): Promise<void> {
    for (const tokenId of await listUnstoredTokens(run, cluster.kube, inputs.owner)) {
        await invalidate(cluster, tokenId, deadline);
        logOf(inputs).line(`revoked token ${tokenId}, which a killed create has left`, "quiet");
    }
}

async function invalidate(cluster: ClusterConnection, tokenId: string, deadline: Deadline): Promise<void> {
    const { helperController, helperControllerFacts, kube } = cluster;
    const k0sPath = await cluster.locateBinary(deadline);
    await helperController.invalidateJoinToken(k0sPath, helperControllerFacts.dataDir, tokenId, deadline);
    if (await kube.hasBootstrapToken(tokenId))
        throw new CommandError({ stage: STAGE, host: helperController.address, what: "its Secret still exists" });
    await kube.annotateCluster({ [JOIN_TOKEN_ANNOTATION_PREFIX + tokenId]: null, [REVOKED_TOKEN_ANNOTATION]: tokenId });
}

function notRevokedError({ details }: MkeError, { tokenId, expiresAt, owner }: JoinTokenState): RefusedError {
    const urn = shellQuoteIfNeeded(buildResourceUrn(owner, JOIN_TOKEN_TYPE));
    return new RefusedError({
        stage: STAGE,
        host: details.host,
        what: `token ${tokenId} may stay valid ${expiresAt === undefined ? "forever" : `until ${expiresAt}`}: ${details.what}`,
        evidence: details.evidence,
        advice: adviceText([
            "Run the command again when a controller is reachable.",
            "If the controllers or their keys have changed, first run `pulumi up` with the token in the program.",
            `If the cluster is gone for good, or after \`k0s token invalidate ${tokenId}\` on a controller, run ` +
                `\`pulumi state delete ${urn}\`.`,
        ]),
    });
}
