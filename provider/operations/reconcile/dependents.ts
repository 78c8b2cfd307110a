/**
 * Connects to a controller's "dependents": the nodes whose operations Pulumi starts only after that controller has
 * finished. The controller uses this to check and prepare their hosts early (safety.md 28).
 */
import { MkeError, reasonOf } from "../../basics/errors";
import { needsPinnedHostKey, type Skipped } from "../../decide/plans/dependents";
import { check } from "../../inputs/check";
import { withLogins } from "../../inputs/controllers";
import type { GivenInputs, NodeInputs } from "../../model/inputs";
import type { DeclaredDependent } from "../../model/intent";
import type { Machine } from "../../stages/operation";
import { briefSeconds, machineOn, openTarget, probeTarget } from "./target";

/** Validates a dependent's inputs. Its own `cluster` input is not resolved yet, so the controller's is used instead. */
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

/** Connects to the host and probes it, with a short timeout. Returns the reason instead of throwing if that fails. */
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
