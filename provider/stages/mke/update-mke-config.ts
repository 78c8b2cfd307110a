import { planHostAddition, type HostsChangePlanner } from "../../decide/mke/mke-hosts";
import { type Deadline, waitFor } from "../../basics/deadline";
import { API_ERROR, type Effect, nothingChangedNote, recover, RefusedError } from "../../basics/errors";
import { hasMke, type Operation } from "../operation";
import { mkeHostInputsOf } from "./host-inputs";
import { pollUntilReleaseReady } from "./scale-mke";
import { stageValue, loggedStage, nothingToDo, onlyIf, stage, withWarning, type StageValue } from "../stage";
import { CHECK_SECONDS } from "../timing";

const STAGE = "updating MkeConfig";
/** The message if the CRD exists but its object does not. */
const NO_CONFIG_MESSAGE = "namespace mke has no MkeConfig, or several and none named mke";

/** Checks, before any change, that the host can be listed in MkeConfig. */
export const dryRunMkeRegistration = onlyIf(
    hasMke,
    stage("checking MkeConfig", CHECK_SECONDS, async (operation: Operation) => {
        const config = await operation.cluster.kube.mke.config();
        if (config === undefined) return nothingToDo(NO_CONFIG_MESSAGE);
        const change = planHostAddition(config.hosts, { ...mkeHostInputsOf(operation), isNew: true });
        if (change.kind === "refuse")
            throw hostEntryError(operation, change.reason, nothingChangedNote(operation.wasAlreadyChanged));
        return change.kind === "nothing" ? nothingToDo(change.reason) : "the host can be listed";
    }),
);

/** Adds or removes the host's entry in MkeConfig's `spec.hosts`. Returns whether the list changed. */
export const updateMkeConfig = loggedStage(STAGE, ({ timeouts }) => timeouts.addons, updateHostEntry);

/**
 * Updates a running node's flags in `spec.hosts`, because a later `mkectl apply` uses them. Does not wait for MKE's
 * add-ons, which scale only with the number of controllers.
 */
export const updateMkeHostFlags = stage(
    "updating flags in MkeConfig",
    ({ timeouts }) => timeouts.addons,
    async (operation: Operation, planHostsChange: HostsChangePlanner, deadline: Deadline) => {
        await pollUntilReleaseReady(operation, planHostsChange, deadline);
        return (await updateHostEntry(operation, planHostsChange, deadline)).outcome;
    },
);

/** The value is true if this call patched `spec.hosts`. */
type ConfigUpdate = StageValue<boolean>;

/**
 * Patches the host's entry, and retries a rejected patch once. MKE's operator reacts to a membership change with a
 * delay, so the MkeRelease can stop being Ready just after the wait for it has ended.
 */
async function updateHostEntry(
    operation: Operation,
    planHostsChange: HostsChangePlanner,
    deadline: Deadline,
): Promise<ConfigUpdate> {
    return recover(patchHostEntry(operation, planHostsChange, deadline), API_ERROR, async () => {
        await pollUntilReleaseReady(operation, planHostsChange, deadline);
        return patchHostEntry(operation, planHostsChange, deadline);
    });
}

/**
 * Adds, updates or removes the host's entry in `spec.hosts` (MKE 4 "Add nodes", "MkeConfig patch"). The patch touches
 * no other entry and requires the resource version that was read, so a conflict is retried. An unavailable webhook is
 * retried too; a rejection fails with the webhook's message.
 */
async function patchHostEntry(
    operation: Operation,
    planHostsChange: HostsChangePlanner,
    deadline: Deadline,
): Promise<ConfigUpdate> {
    const { cluster, inputs } = operation;
    return waitFor<ConfigUpdate>({
        stage: STAGE,
        host: inputs.host,
        deadline,
        maxInterval: 5000,
        advice: "Run again; completed steps are skipped.",
        poll: async () => {
            const config = await cluster.kube.mke.config();
            if (config === undefined)
                return {
                    done: stageValue(false, withWarning(`${NO_CONFIG_MESSAGE}, so \`spec.hosts\` is not updated`)),
                };
            const change = planHostsChange(config.hosts, mkeHostInputsOf(operation));
            if (change.kind === "refuse")
                throw hostEntryError(operation, change.reason, { effect: "Only the MkeConfig update remains." });
            if (change.kind === "nothing") {
                const outcome = change.needsAttention ? withWarning(change.reason) : nothingToDo(change.reason);
                return { done: stageValue(false, outcome) };
            }
            // The lock may have expired if this process was suspended during a long wait for the webhook.
            await operation.heldLock.assertHeld();
            const wasPatched = await cluster.kube.mke.patchConfig(config.resourceVersion, change.operations);
            if (!wasPatched) return { pendingReason: "MkeConfig was modified by another client" };
            return { done: stageValue(true, "done") };
        },
    });
}

function hostEntryError({ inputs }: Operation, reason: string, effect: Effect): RefusedError {
    return new RefusedError({
        stage: STAGE,
        host: inputs.host,
        what: reason,
        advice: [effect, "Set `mke.keyPath`, or correct `spec.hosts` (kubectl -n mke edit mkeconfig), and run again."],
    });
}
