import type { Deadline } from "../../basics/deadline";
import { RefusedError } from "../../basics/errors";
import { unchanged } from "../../decide/plans/refusal";
import { refuseRenamingRestart } from "../../decide/state/renamed";
import type { KnownSettings } from "../../model/host";
import type { HostOperation } from "../operation";
import { answer, nothingToDo, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { planReinstall, tryReinstall } from "./plan-reinstall";

const STAGE = "comparing k0s settings";

/** What `before` and the program differ in, as far as the host does not have it already; undefined: nothing. */
export const foreseeReinstall = stage(
    STAGE,
    CHECK_SECONDS,
    async (operation: HostOperation, before: KnownSettings, deadline: Deadline) => {
        const plan = await planReinstall(operation, before, deadline);
        if (plan === undefined) return answer(plan, nothingToDo("nothing to change"));
        if (plan.restart) requireSameName(operation);
        await tryReinstall(operation, plan, deadline);
        plan.notes.forEach((note) => operation.log.line(note, "quiet"));
        return answer(plan, plan.restart ? "k0s will be restarted" : "no restart is needed");
    },
);

function requireSameName({ hostFacts, nodeName, target, begunBefore }: HostOperation): void {
    const refusal = refuseRenamingRestart(hostFacts, nodeName);
    if (refusal === undefined) return;
    const { what, topic, advice = "" } = refusal;
    throw new RefusedError({
        stage: STAGE,
        host: target.address,
        what,
        topic,
        advice: `${advice} ${unchanged(begunBefore)}`,
    });
}
