import type { Deadline } from "../../basics/deadline";
import { refuseRestartIfRenamed } from "../../decide/identity/renamed-host";
import type { StoredNodeSettings } from "../../model/host";
import { requireReferencedFiles } from "../files/files-in-use";
import type { HostOperation } from "../operation";
import { action, stageValue, nothingToDo, stage } from "../stage";
import { CHECK_SECONDS, commandDeadline } from "../timing";
import { planReconfigure, validateReconfigure } from "./plan-reconfigure";
import { hostRefusal } from "../refusal";

const STAGE = "comparing k0s settings";

/**
 * Plans a reconfiguration: the in-place change from the previous k0s settings to the desired ones. Returns undefined if
 * none is needed.
 */
export const compareSettings = stage(
    STAGE,
    CHECK_SECONDS,
    async (operation: HostOperation, previousSettings: StoredNodeSettings, deadline: Deadline) => {
        const plan = await planReconfigure(operation, previousSettings, deadline);
        if (plan === undefined) return stageValue(plan, nothingToDo("nothing to change"));
        const refusal = plan.restart ? refuseRestartIfRenamed(operation.hostFacts, operation.nodeName) : undefined;
        if (refusal !== undefined) throw hostRefusal(operation, { ...refusal, stage: STAGE });
        return stageValue(plan, plan.restart ? "k0s will be restarted" : "no restart is needed");
    },
);

/** Runs `compareSettings`, then validates the plan against the host's current files and k0s binary. */
export const dryRunReconfigure = action(async (operation: HostOperation, previousSettings: StoredNodeSettings) => {
    const plan = await compareSettings(operation, previousSettings);
    if (plan?.config !== undefined) await requireReferencedFiles(operation, plan.config, commandDeadline());
    if (plan !== undefined) await validateReconfigure(operation, plan, commandDeadline());
    return plan;
}, compareSettings.titles);
