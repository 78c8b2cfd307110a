/**
 * A join token's `check` and `diff`. Unlike a node's, they always query the cluster: a token depends on facts that are
 * not among its inputs, and a stale token would be noticed only when an instance fails to join.
 */
import { isDeepStrictEqual } from "node:util";
import { formatMessage } from "../basics/message";
import { renderUserData } from "../adapters/host/user-data";
import { externalServerOf } from "../adapters/k0s/api-address";
import { bestEffort } from "../basics/best-effort";
import { joinAddressOf, planJoinToken, refuseWorkerVersion } from "../decide/join/plan-join-token";
import type { CheckResult } from "../inputs/check";
import { checkJoinToken, JOIN_TOKEN_FIELDS } from "../inputs/join-token";
import type { JoinTokenInputs, JoinTokenState } from "../model/options/join-token";
import { pendingTokenOf, TOKEN_INPUT } from "../model/program/hidden-inputs";
import { containsUnknown, objectOrEmpty, type RawObject } from "../model/raw-object";
import { parseControllers } from "../run/known-controllers";
import type { Run } from "../run/run";
import { type DiffResult, changedInputs, isStateOnlyChange } from "../state/diff";
import { clusterOf, logOf, withListedCluster } from "./connect";
import {
    gatherJoinFacts,
    observeToken,
    type Reasons,
    reasonsWithoutCluster,
    requirePlan,
    type TokenObservation,
} from "./observe";
import { listUnstoredTokens } from "./unstored";

const EC2_USER_DATA_BYTES = 16 * 1024;
/** For the token, about 1,700 bytes with k0s's own CA, and the rest that depends on the cluster. */
const RESERVED_BYTES = 4 * 1024;

const REPLACING_INPUTS = ["expiresAfter", "triggers"];

export async function check(run: Run, olds: RawObject, { intent, ...news }: RawObject): Promise<CheckResult> {
    const checked = checkJoinToken(news);
    const pendingToken = pendingTokenOf(olds, objectOrEmpty(intent)["phase"]);
    const result = { ...checked, inputs: { ...checked.inputs, ...pendingToken } };
    run.joinTokens.ownCreates.add(pendingToken[TOKEN_INPUT]);
    run.joinTokens.declared.add(news["owner"]);
    if (result.failures.length > 0 || containsUnknown({ ...checked.inputs, cluster: null })) return result;
    const inputs = checked.inputs as unknown as JoinTokenInputs;
    const size = Buffer.byteLength(renderUserData(inputs, { k0sVersion: "", clusterFlags: [] }, "")) + RESERVED_BYTES;
    if (size > EC2_USER_DATA_BYTES) {
        const reason = formatMessage({
            what: `the user data could exceed EC2's 16 KiB by ${size - EC2_USER_DATA_BYTES} bytes`,
            advice: "Shorten `labels`, `taints`, `installFlags` or `environment`.",
        });
        return { ...result, failures: [{ property: "", reason }] };
    }
    // Pulumi calls no `diff` for a new resource. If the cluster is unreachable, `create` reports that.
    if (olds["owner"] === undefined && !containsUnknown(inputs) && pendingControllers(run).length === 0) {
        const facts = await bestEffort(
            withListedCluster(run, inputs, (connection, deadline) => gatherJoinFacts(connection, inputs, deadline)),
        );
        if (facts !== undefined) requirePlan(planJoinToken(facts, inputs));
    }
    return result;
}

export async function diff(run: Run, state: JoinTokenState, inputs: JoinTokenInputs): Promise<DiffResult> {
    const changed = Object.keys(JOIN_TOKEN_FIELDS).filter(
        (name) => !isDeepStrictEqual(objectOrEmpty(state)[name], objectOrEmpty(inputs)[name]),
    );
    const hasChanges = changed.length > 0 || state.drift.length > 0;
    // Without a `check`, this is a refresh, or the engine asks what it must delete ahead of a delete-first replacement.
    if (!run.joinTokens.declared.has(inputs.owner))
        return { changes: hasChanges, replaces: [], deleteBeforeReplace: false };
    const pending = pendingControllers(run).filter(
        ({ owner }) => run.outputs.controllers.find(String(owner))?.outs.clusterId === state.clusterId,
    );
    const predicted = predictReasons(pending, state, inputs);
    const observed = await observeReasons(run, state, inputs, pending.length > 0);
    const replacementReason = observed.replacementReason ?? predicted.replacementReason;
    const reason = replacementReason ?? observed.updateReason ?? predicted.updateReason;
    if (reason !== undefined)
        logOf(inputs).line(`will be ${replacementReason === undefined ? "updated" : "replaced"}: ${reason}`, "quiet");
    const replaces = changed.filter((name) => REPLACING_INPUTS.includes(name));
    if (replacementReason !== undefined) replaces.push("token");
    const changes = hasChanges || reason !== undefined;
    if (!changes) run.joinTokens.applied.push(state);
    return { changes, replaces, deleteBeforeReplace: false };
}

/** `mayClusterChange`: this is a preview, and the controllers' updates may remove the reason for a refusal. */
async function observeReasons(
    run: Run,
    state: JoinTokenState,
    inputs: JoinTokenInputs,
    mayClusterChange: boolean,
): Promise<Reasons> {
    // New controllers have no address yet, or have not joined, so the stored inputs are used.
    const known =
        containsUnknown(inputs) || mayClusterChange ? { ...state, cluster: reachableCluster(state, inputs) } : inputs;
    let observation: TokenObservation;
    try {
        observation = await withListedCluster(run, known, async (connection, deadline) =>
            observeToken(
                connection,
                state,
                known,
                deadline,
                await listUnstoredTokens(run, connection.kube, known.owner),
            ),
        );
    } catch (error) {
        return reasonsWithoutCluster(state, error);
    }
    if (known !== inputs) return observation;
    // The update removes replaced controllers if it can, and otherwise warns.
    const hasMixedVersions = requirePlan(observation.plan).warnings.length > 0;
    return hasMixedVersions
        ? { ...observation, updateReason: "the controllers run different k0s versions" }
        : observation;
}

/** The declared controllers that have an address, which have the current credentials, and then the stored ones. */
function reachableCluster(state: JoinTokenState, inputs: JoinTokenInputs): JoinTokenInputs["cluster"] {
    return { ...state.cluster, controllers: parseControllers(clusterOf(inputs), clusterOf(state).controllers) };
}

/** The inputs of the controllers that Pulumi has yet to create or change. In an update, those finish before the token. */
function pendingControllers({ program, outputs }: Run): RawObject[] {
    return program.checkedInputs().filter((inputs) => {
        const { role, owner } = inputs;
        const controller = outputs.controllers.find(String(owner));
        if (role === "worker" || controller === undefined) return role !== "worker";
        if (controller.pendingStep !== "update") return controller.pendingStep === "replace";
        const changed = changedInputs({ ...controller.outs }, inputs);
        const mayUpgrade = changed.includes("k0s") || changed.includes("upgrade");
        return mayUpgrade || controller.outs.drift.length > 0 || !isStateOnlyChange(changed);
    });
}

/** What the controllers' pending changes will mean for the token. */
function predictReasons(controllers: readonly RawObject[], state: JoinTokenState, inputs: JoinTokenInputs): Reasons {
    const servers = controllers.flatMap(({ k0sConfig }) => externalServerOf(k0sConfig) ?? []);
    const version = controllers
        .map(({ k0s }) => objectOrEmpty(k0s)["version"])
        .find((declared): declared is string => typeof declared === "string" && declared !== state.k0sVersion);
    const refusal =
        version === undefined || containsUnknown([version, inputs.k0s])
            ? undefined
            : refuseWorkerVersion(version, inputs);
    if (refusal !== undefined) requirePlan(refusal);
    // The port may come from a k0s.yaml that the program does not declare.
    const port = Number(new URL(state.joinAddress).port || 443);
    return {
        ...(servers.some(({ host }) => joinAddressOf({ host, port }) !== state.joinAddress) && {
            replacementReason: "the cluster's external address changes",
        }),
        ...(version !== undefined && { updateReason: "the controllers' k0s version changes" }),
    };
}
