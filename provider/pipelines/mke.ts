import { addHost, type HostsChangePlanner, removeHost } from "../decide/mke/mke-hosts";
import { updateMkeConfig } from "../stages/mke/update-mke-config";
import { redistributeWorkloads, waitForAddons, waitForRelease } from "../stages/mke/scale-mke";
import { hasMke, type HostOperation, type Operation } from "../stages/operation";
import { pipeline, StepResult, step } from "./pipeline";

/**
 * Adds the host to the MkeConfig object and waits for MKE to scale. Does nothing on plain k0s. `membershipChanged` is
 * true if etcd has a new member.
 */
export const registerWithMke = pipeline((_: HostOperation, membershipChanged: boolean) =>
    step(updateMke, addHost, membershipChanged),
);

/** Removes the host from MkeConfig, even if the host is unreachable. */
export const deregisterFromMke = pipeline((_: Operation, membershipChanged: boolean) =>
    step(updateMke, removeHost, membershipChanged),
);

const updateMke = pipeline((operation: Operation, decideHosts: HostsChangePlanner, membershipChanged: boolean) => {
    if (!hasMke(operation)) return [];
    const configChanged = new StepResult(false);
    return [
        step(waitForRelease, decideHosts),
        configChanged.captureFrom(updateMkeConfig, decideHosts),
        operation.kind === "controller" && step(scaleMke, configChanged, membershipChanged),
    ];
});

const scaleMke = pipeline(({ inputs }: Operation, configChanged: boolean, membershipChanged: boolean) => [
    (configChanged || membershipChanged) && waitForAddons,
    membershipChanged && inputs.mke.redistributeWorkloads && redistributeWorkloads,
]);
