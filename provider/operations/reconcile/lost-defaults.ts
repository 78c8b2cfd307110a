/**
 * The SDK passes `defaults` on only with the `cluster` output itself, not through a StackReference or a copy. Filling it
 * in would change existing stacks, so such a worker gets a warning, and strict protection when it is removed.
 */
import { recordedControllers } from "../../decide/identity/recorded-nodes";
import type { Facts } from "../../decide/tasks/facts";
import type { NodeInputs } from "../../model/inputs";
import { warnOfLostDefaults } from "../../run/lost-defaults";
import type { Session } from "./session";

/** Warns, and returns true, if the node is a worker that lacks its controllers' `defaults`. */
export function checkLostDefaults({ run, inputs, log }: Session, { cluster }: Facts): boolean {
    const recordedDefaults = recordedControllers(cluster, []).map(({ defaults }) => defaults);
    return warnOfLostDefaults(run, { ...inputs }, log, recordedDefaults);
}

export function withInheritedProtection(session: Session, facts: Facts): NodeInputs {
    const { inputs } = session;
    if (!checkLostDefaults(session, facts)) return inputs;
    return { ...inputs, drain: { ...inputs.drain, protection: inputs.drain.protection ?? "strict" } };
}
