/**
 * Gives the inputs of a controller's "dependents": the nodes whose operations Pulumi starts only after that controller has
 * finished. The controller uses this to check and prepare their hosts early (safety.md 28).
 */
import type { SkippedPreparation } from "../../decide/join/early-copy";
import { check } from "../../inputs/check";
import { expandControllers } from "../../inputs/controllers";
import type { StoredInputs, NodeInputs } from "../../model/inputs";
import type { DeclaredDependent } from "../../model/program/intent";
import type { Run } from "../../run/run";

/** Validates a dependent's inputs. Its own `cluster` input is not resolved yet, so the controller's is used instead. */
export function inputsOfDependent(
    { kind, owner, inputs }: DeclaredDependent,
    { cluster }: NodeInputs,
): NodeInputs | SkippedPreparation {
    if (inputs === undefined) return { skipped: "its inputs are not available before the control plane is done" };
    const checkResult = check(kind, { ...inputs, owner, cluster: { controllers: cluster.controllers } });
    const [failure] = checkResult.failures;
    if (failure !== undefined) return { skipped: `${failure.property} ${failure.reason}` };
    return expandControllers(checkResult.inputs as unknown as StoredInputs);
}

export function findDependentInputs(run: Run, controller: NodeInputs, owner?: string): NodeInputs | undefined {
    const found = run.dependents.listWaitingFor(controller.owner).filter((dependent) => dependent.owner === owner);
    return validDependentInputs(found, controller)[0];
}

/** Omits the dependents whose inputs are unavailable or invalid. */
export function validDependentInputs(dependents: readonly DeclaredDependent[], controller: NodeInputs): NodeInputs[] {
    return dependents
        .map((dependent) => inputsOfDependent(dependent, controller))
        .flatMap((dependent) => ("skipped" in dependent ? [] : [dependent]));
}
