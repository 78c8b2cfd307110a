/** Connects to the nodes that the engine starts only after this controller (safety.md 28). */
import { MkeError, reasonOf } from "../../basics/errors";
import { needsPinnedHostKey, type Skipped } from "../../decide/plans/dependents";
import { check } from "../../inputs/check";
import { withLogins } from "../../inputs/controllers";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import type { DeclaredDependent } from "../../model/intent";
import type { Machine } from "../../stages/operation";
import { briefSeconds, machineOn, openTarget, probeTarget } from "./target";

/** The dependent's checked inputs, with the controller's `cluster`. */
export function inputsOfDependent(
    { kind, owner, inputs }: DeclaredDependent,
    { cluster }: NodeInputs,
): NodeInputs | Skipped {
    if (inputs === undefined) return { skipped: "its inputs are not available before the control plane is done" };
    const checked = check(kind, { ...inputs, owner, cluster: { controllers: cluster.controllers } });
    const [failure] = checked.failures;
    if (failure !== undefined) return { skipped: `${failure.property} ${failure.reason}` };
    return withLogins(checked.inputs as unknown as GivenInputs);
}

/** Omits the dependents whose inputs are unavailable or invalid. */
export function checkedDependents(dependents: readonly DeclaredDependent[], controller: NodeInputs): NodeInputs[] {
    return dependents
        .map((one) => inputsOfDependent(one, controller))
        .flatMap((one) => ("skipped" in one ? [] : [one]));
}

/** Does not wait for a host that is down. */
export async function openDependent(inputs: NodeInputs, seconds = briefSeconds(inputs)): Promise<Machine | Skipped> {
    if (needsPinnedHostKey(inputs))
        return { skipped: "sending it a password or a secret URL requires `connection.hostKey`" };
    const node = { inputs, state: {} };
    try {
        const target = openTarget(node);
        return machineOn(target, inputs, await probeTarget(target, node, seconds));
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        return { skipped: reasonOf(error) };
    }
}
