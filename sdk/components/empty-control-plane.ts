/**
 * Guards against an accidentally empty `hosts`, which would delete every controller. The check runs in the program:
 * with no node declared, the provider sees only deletes and cannot tell `pulumi up` from `pulumi destroy` (safety.md
 * 29).
 */
import type * as pulumi from "@pulumi/pulumi";
import { isFailure, messageOf, REFUSAL } from "../../provider/basics/errors";
import { DESTROY_CLUSTER_ADVICE } from "../../provider/model/refusals";
import type { ClusterArgs } from "../connection-args";
import { buildOwnerId } from "../owner";
import { ProgramError } from "../program-error";
import { refuseUpdate } from "../refusal";
import { sdk } from "../program-sdk";
import { isMocked } from "../sdk-internals";

const loadControllerCheck = () =>
    require("../../provider/inspect/other-controllers") as typeof import("../../provider/inspect/other-controllers");

export function requireListedControllers(name: string, controllers: unknown): void {
    if (controllers !== undefined && !(Array.isArray(controllers) && controllers.length === 0)) return;
    throw new ProgramError({
        what: `\`hosts\` of ${JSON.stringify(name)} is empty, which would remove every controller`,
        advice: [
            "List the hosts, or name the cluster's other controllers in `cluster.controllers`.",
            DESTROY_CLUSTER_ADVICE,
        ],
        concern: "still-declared",
    });
}

/**
 * Fails the run unless the cluster confirms that enough other controllers remain. Skipped in previews and under
 * Pulumi's mocks.
 */
export function confirmOtherControllers(
    component: pulumi.Resource,
    name: string,
    cluster: pulumi.Input<ClusterArgs>,
    minControllers: pulumi.Input<number> | undefined,
): pulumi.Output<void> {
    const confirmation = sdk.output({ cluster, minControllers }).apply(async (resolvedInputs) => {
        if (sdk.runtime.isDryRun() || isMocked()) return;
        try {
            await loadControllerCheck().requireOtherControllers({
                name,
                ownerPrefix: buildOwnerId(`${name}-`, component),
                ...resolvedInputs,
            });
        } catch (error) {
            const reason = `\`hosts\` is empty, and the cluster has not confirmed that enough controllers stay: ${messageOf(error)}`;
            refuseUpdate(
                name,
                isFailure(error, REFUSAL) && error.concern === "still-declared" ? error.message : reason,
                component,
            );
        }
    });
    return sdk.unsecret(confirmation);
}
