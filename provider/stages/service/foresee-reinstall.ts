import type { Deadline } from "../../basics/deadline";
import type { KnownSettings } from "../../model/host";
import type { HostOperation } from "../operation";
import { answer, nothingToDo, stage } from "../stage";
import { CHECK_SECONDS } from "../timing";
import { planReinstall, tryReinstall } from "./plan-reinstall";

/** What `before` and the program differ in, as far as the host does not have it already; undefined: nothing. */
export const foreseeReinstall = stage(
    "comparing k0s settings",
    CHECK_SECONDS,
    async (operation: HostOperation, before: KnownSettings, deadline: Deadline) => {
        const plan = await planReinstall(operation, before, deadline);
        if (plan === undefined) return answer(plan, nothingToDo("nothing to change"));
        await tryReinstall(operation, plan, deadline);
        plan.notes.forEach((note) => operation.log.line(note, "quiet"));
        return answer(plan, plan.restart ? "k0s will be restarted" : "no restart is needed");
    },
);
