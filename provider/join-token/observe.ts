/** Reads the facts that a join token depends on, and compares a stored token with them. Changes nothing. */
import { isDeepStrictEqual } from "node:util";
import { externalServerOf } from "../adapters/k0s/api-address";
import { redactUserValues } from "../adapters/k0s/redact-values";
import type { Deadline } from "../basics/deadline";
import { isFailure, reasonOf } from "../basics/errors";
import { readCluster } from "../cluster/cluster-view";
import type { ClusterConnection } from "../cluster/helper";
import { workerProfileOf } from "../decide/host/worker-config";
import {
    chooseWorkerVersion,
    findReplacementReason,
    joinAddressOf,
    type JoinFacts,
    type JoinTokenPlan,
    planJoinToken,
    describeExpiry,
} from "../decide/join/plan-join-token";
import { isRefusal, type Refusal, toRefusedError } from "../decide/plans/refusal";
import { apiServerNamesToResolve } from "../decide/api-access/stranded-workers";
import type { JoinTokenInputs, JoinTokenState } from "../model/options/join-token";
import { DEFAULT_WORKER_PROFILE } from "../model/settings/worker-config";
import { waitForProfile } from "../stages/checks/worker-config";
import { clusterOf } from "./connect";

export async function gatherJoinFacts(
    connection: ClusterConnection,
    inputs: JoinTokenInputs,
    deadline: Deadline,
): Promise<JoinFacts> {
    const { config, helperController, kube } = connection;
    const externalServer = externalServerOf(config);
    const cluster = await readCluster(connection, {}, deadline);
    const names = apiServerNamesToResolve([externalServer && joinAddressOf(externalServer)]);
    const resolved = names.size === 0 ? [] : await helperController.resolve([...names.keys()], deadline);
    const k0sVersion = chooseWorkerVersion(
        cluster,
        clusterOf(inputs).controllers.map(({ host }) => host),
    );
    const profile = workerProfileOf(inputs.installFlags);
    return {
        cluster: { ...cluster, resolvedApiHosts: Object.fromEntries(resolved) },
        externalServer,
        k0sVersion,
        flagError: await findFlagError(connection, inputs, k0sVersion, deadline),
        isProfileMissing:
            profile !== DEFAULT_WORKER_PROFILE &&
            (await waitForProfile(kube, profile, k0sVersion, deadline)) === undefined,
    };
}

/** Asks the helper's k0s binary, provided that it has the version that the user data installs. */
async function findFlagError(
    cluster: ClusterConnection,
    inputs: JoinTokenInputs,
    workerVersion: string,
    deadline: Deadline,
): Promise<string | undefined> {
    if (inputs.installFlags.length === 0 || cluster.helperControllerFacts.k0sVersion !== workerVersion)
        return undefined;
    const k0sPath = await cluster.locateBinary(deadline);
    const error = await cluster.helperController.assets.findFlagError(k0sPath, "worker", inputs.installFlags, deadline);
    return error && redactUserValues(error, inputs);
}

export interface TokenObservation {
    readonly plan: JoinTokenPlan | Refusal;
    readonly replacementReason: string | undefined;
    readonly updateReason: string | undefined;
}

/** `unstoredIds` are the tokens that killed creates have left. */
export async function observeToken(
    connection: ClusterConnection,
    state: JoinTokenState,
    inputs: JoinTokenInputs,
    deadline: Deadline,
    [unstoredId]: readonly string[] = [],
): Promise<TokenObservation> {
    const facts = await gatherJoinFacts(connection, inputs, deadline);
    const plan = planJoinToken(facts, inputs);
    const leftover = unstoredId && `a killed create has left the unused token ${unstoredId}`;
    return {
        plan,
        replacementReason: findReplacementReason(state, facts, await connection.kube.hasBootstrapToken(state.tokenId)),
        updateReason: isRefusal(plan) ? plan.what : (describeStaleUserData(state, plan) ?? leftover),
    };
}

export type Reasons = Partial<Pick<TokenObservation, "replacementReason" | "updateReason">>;

/** What the state alone says about a token whose cluster could not be read. */
export function reasonsWithoutCluster(state: JoinTokenState, error: unknown): Reasons {
    if (!isFailure(error)) throw error;
    return {
        replacementReason: describeExpiry(state, Date.now()),
        updateReason: `the token could not be checked: ${reasonOf(error)}`,
    };
}

function describeStaleUserData(state: JoinTokenState, plan: JoinTokenPlan): string | undefined {
    if (plan.k0sVersion !== state.k0sVersion)
        return `the user data installs k0s ${state.k0sVersion}, but the controllers run ${plan.k0sVersion}`;
    // The text is not compared, so that a package upgrade alone changes no launch template.
    return isDeepStrictEqual(plan.clusterFlags, state.clusterFlags)
        ? undefined
        : "the user data predates the controllers' flags";
}

export function requirePlan(plan: JoinTokenPlan | Refusal): JoinTokenPlan {
    if (!isRefusal(plan)) return plan;
    throw toRefusedError({ ...plan, stage: "planning the join token", adviceStatesEffect: true }, undefined);
}
