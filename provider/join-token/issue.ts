/** Creates, updates and refreshes a join token. */
import { parseJoinTokenServer } from "../adapters/host/join-token";
import { renderUserData } from "../adapters/host/user-data";
import { RefusedError } from "../basics/errors";
import { omitUndefined } from "../basics/omit-undefined";
import { type JoinTokenPlan, planJoinToken } from "../decide/join/plan-join-token";
import type { IssuedToken, JoinTokenInputs, JoinTokenState } from "../model/options/join-token";
import { compareVersions } from "../model/versions/k0s-version";
import { JOIN_TOKEN_ANNOTATION_PREFIX } from "../model/membership/worker-group";
import { retireControllersBehind } from "../operations/upgrade/retire-controllers";
import { withoutHiddenInputs } from "../model/program/hidden-inputs";
import type { RawObject } from "../model/raw-object";
import type { Run } from "../run/run";
import { clusterOf, logOf, withIssuingCluster, withListedCluster } from "./connect";
import { gatherJoinFacts, observeToken, requirePlan, reasonsWithoutCluster } from "./observe";
import { revokeUnstored } from "./revoke";
import { listUnstoredTokens, tokenRecordOf } from "./unstored";
import { requireNoDeferredCutOff } from "../operations/update/follow-controllers";

const WITH_RETRIES = { shouldRetryConnect: true };

/** k0s chooses a token's ID, so the token cannot be recorded in advance. It gets its real lifetime once it is recorded. */
const UNRECORDED_SECONDS = 120;

export async function create(run: Run, checked: RawObject): Promise<JoinTokenState> {
    const inputs = withoutHiddenInputs(checked) as unknown as JoinTokenInputs;
    await followControllers(run, inputs);
    return withListedCluster(
        run,
        inputs,
        async (connection, deadline) => {
            const { helperController, helperControllerFacts, kube } = connection;
            const { dataDir, clusterId, caFingerprint } = helperControllerFacts;
            const plan = requirePlan(planJoinToken(await gatherJoinFacts(connection, inputs, deadline), inputs));
            const { joinAddress } = plan;
            await revokeUnstored(run, connection, inputs, deadline);
            const { expiresAfter } = inputs;
            const expiresAt =
                expiresAfter === false ? undefined : new Date(kube.now() + expiresAfter * 3_600_000).toISOString();
            const k0sPath = await connection.locateBinary(deadline);
            const { token, id: tokenId } = await helperController.createJoinToken(
                { k0sPath, dataDir, role: "worker", expirySeconds: UNRECORDED_SECONDS },
                deadline,
            );
            const server = parseJoinTokenServer(token);
            if (server !== joinAddress) {
                await helperController.invalidateJoinToken(k0sPath, dataDir, tokenId, deadline);
                throw new RefusedError({
                    stage: "creating a join token",
                    host: helperController.address,
                    what: `k0s issued a token for ${server}, but its k0s.yaml specifies ${joinAddress}`,
                    advice: "The token was revoked. Restart the controllers with `restartTriggers`, so that they load k0s.yaml.",
                });
            }
            await kube.annotateCluster({ [JOIN_TOKEN_ANNOTATION_PREFIX + tokenId]: tokenRecordOf(checked) });
            await kube.setBootstrapTokenExpiry(tokenId, expiresAt);
            for (const warning of plan.warnings) logOf(inputs).warn(warning);
            return buildState(inputs, plan, {
                token,
                tokenId,
                clusterId,
                caFingerprint,
                joinAddress,
                ...omitUndefined({ expiresAt }),
            });
        },
        WITH_RETRIES,
    );
}

/** Keeps the token, and renders its user data again. */
export async function update(run: Run, state: JoinTokenState, inputs: JoinTokenInputs): Promise<JoinTokenState> {
    await followControllers(run, inputs);
    const { plan, replacementReason } = await withListedCluster(
        run,
        inputs,
        async (connection, deadline) => {
            await revokeUnstored(run, connection, inputs, deadline);
            const observation = await observeToken(connection, state, inputs, deadline);
            if (observation.replacementReason === undefined)
                await connection.kube.annotateCluster({ [JOIN_TOKEN_ANNOTATION_PREFIX + state.tokenId]: inputs.owner });
            return observation;
        },
        WITH_RETRIES,
    );
    // `diff` did not reach the cluster, and an update cannot turn into a replacement.
    if (replacementReason !== undefined)
        throw new RefusedError({
            stage: "updating the join token",
            what: replacementReason,
            advice: "Run `pulumi up` again, which replaces the token.",
        });
    for (const warning of requirePlan(plan).warnings) logOf(inputs).warn(warning);
    return buildState(inputs, requirePlan(plan), state);
}

/** Only records drift. An error would abort the refresh of the whole stack. */
export async function refresh(run: Run, state: JoinTokenState): Promise<JoinTokenState> {
    const { replacementReason, updateReason } = await withIssuingCluster(run, state, async (connection, deadline) =>
        observeToken(connection, state, state, deadline, await listUnstoredTokens(run, connection.kube, state.owner)),
    ).catch((error: unknown) => reasonsWithoutCluster(state, error));
    const drift = [replacementReason, updateReason].filter((reason) => reason !== undefined);
    for (const reason of drift) logOf(state).warn(reason);
    return { ...state, drift };
}

/** Like a worker, the token needs the controllers' final address, and gets a new minor version only after the replaced ones have left. */
async function followControllers(run: Run, inputs: JoinTokenInputs): Promise<void> {
    const hosts = clusterOf(inputs).controllers.map(({ host }) => host);
    const controllers = run.outputs.controllers.listInCluster(run.controllers.findClusterId(hosts));
    requireNoDeferredCutOff(controllers);
    const [version] = controllers.flatMap(({ outs }) => outs.k0sVersion ?? []).sort(compareVersions);
    if (version !== undefined) await retireControllersBehind(run, version, hosts);
}

/** Carries over no old input: Pulumi encrypts an output only if the current input of that name is secret. */
function buildState(
    inputs: JoinTokenInputs,
    plan: JoinTokenPlan,
    { token, tokenId, clusterId, caFingerprint, joinAddress, expiresAt }: IssuedToken,
): JoinTokenState {
    const userData = renderUserData(inputs, plan, token);
    const issued = { token, tokenId, clusterId, caFingerprint, joinAddress, ...omitUndefined({ expiresAt }) };
    return { ...inputs, ...issued, k0sVersion: plan.k0sVersion, clusterFlags: plan.clusterFlags, userData, drift: [] };
}
