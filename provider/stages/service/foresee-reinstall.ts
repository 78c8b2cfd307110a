import type { Deadline } from "../../basics/deadline";
import { RefusedError, unchanged } from "../../basics/errors";
import { refuseRenamingRestart } from "../../decide/state/renamed";
import type { KnownSettings } from "../../model/host";
import { requireFiles } from "../files/files-in-use";
import type { HostOperation } from "../operation";
import { action, answer, nothingToDo, stage } from "../stage";
import { CHECK_SECONDS, commandDeadline } from "../timing";
import { planReinstall, tryReinstall } from "./plan-reinstall";

const STAGE = "comparing k0s settings";

/** Plans the change from the previous k0s settings to the desired ones. Returns undefined if none is needed. */
export const compareSettings = stage(
    STAGE,
    CHECK_SECONDS,
    async (operation: HostOperation, before: KnownSettings, deadline: Deadline) => {
        const plan = await planReinstall(operation, before, deadline);
        if (plan === undefined) return answer(plan, nothingToDo("nothing to change"));
        if (plan.restart) requireSameName(operation);
        return answer(plan, plan.restart ? "k0s will be restarted" : "no restart is needed");
    },
);

/** Runs `compareSettings`, then validates the plan against the host's current files and k0s binary. */
export const dryRunReinstall = action(async (operation: HostOperation, before: KnownSettings) => {
    const plan = await compareSettings(operation, before);
    if (plan?.config !== undefined) await requireFiles(operation, plan.config, commandDeadline());
    if (plan !== undefined) await tryReinstall(operation, plan, commandDeadline());
    return plan;
}, compareSettings.titles);

function requireSameName({ hostFacts, nodeName, target, wasAlreadyChanged }: HostOperation): void {
    const refusal = refuseRenamingRestart(hostFacts, nodeName);
    if (refusal === undefined) return;
    const { what, topic, advice = "" } = refusal;
    throw new RefusedError({
        stage: STAGE,
        host: target.address,
        what,
        topic,
        advice: [advice, unchanged(wasAlreadyChanged)],
    });
}
