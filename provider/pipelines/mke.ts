/**
 * Keeps MKE 4 (Mirantis Kubernetes Engine, which runs on k0s) up to date when a node joins or leaves. MKE lists the
 * cluster's hosts in `spec.hosts` of its MkeConfig object, and scales its add-ons with the number of controllers. On a
 * cluster without MKE, these pipelines do nothing.
 *
 * Throughout this file, `membershipChanged` is true if etcd has gained or lost a member.
 */
import { formerValuesOf } from "../decide/host/node-metadata";
import { k0sUnitOf } from "../decide/identity/scenario";
import { labelsIn } from "../decide/mke/entry-flags";
import { expectsControllerChange } from "../decide/mke/later-changes";
import { planFlagsChange, planHostAddition, type HostsChangePlanner, planHostRemoval } from "../decide/mke/mke-hosts";
import { kubeletLabels } from "../model/machine/flags";
import type { NodeInputs } from "../model/inputs";
import { findNodeByName } from "../model/membership/node-lookup";
import { updateMkeConfig, updateMkeHostFlags } from "../stages/mke/update-mke-config";
import { redistributeWorkloads, waitForAddons, waitForRelease } from "../stages/mke/scale-mke";
import { hasMke, type HostOperation, type Operation } from "../stages/operation";
import { pipeline, StepResult, step } from "./pipeline";

export interface MkeUpdateOptions {
    /** The operation added or removed an etcd member. */
    readonly membershipChanged: boolean;
}

/** Adds the host to MkeConfig. For a new controller, also waits for MKE's add-ons to scale. */
export const registerWithMke = pipeline((_: HostOperation, { membershipChanged }: MkeUpdateOptions) =>
    step(updateMke, planHostAddition, membershipChanged),
);

/** Removes the host from MkeConfig, even if the host is unreachable. */
export const deregisterFromMke = pipeline((_: Operation, { membershipChanged }: MkeUpdateOptions) =>
    step(updateMke, planHostRemoval, membershipChanged),
);

/** Applies an edit of `labels` to the node's entry. Taints change with the other settings of the k0s service. */
export const updateLabelsInMke = pipeline((operation: HostOperation, previous: NodeInputs["labels"]) => {
    const settingsOf = (labels: NodeInputs["labels"]) => ({
        installFlags: [],
        taints: [],
        labels: kubeletLabels(labels),
    });
    const { clusterFacts, hostFacts, inputs, nodeName } = operation;
    // A dropped label stays in the entry if the service was installed with it before the program declared it.
    const installed = labelsIn(k0sUnitOf(hostFacts)?.args ?? []);
    const kept = [...formerValuesOf(findNodeByName(clusterFacts.nodes, nodeName), "labels")].filter(
        ([key, value]) => Object.hasOwn(previous, key) && installed.includes(`${key}=${value}`),
    );
    const labels = { ...Object.fromEntries(kept), ...inputs.labels };
    const planHostsChange = planFlagsChange([settingsOf(previous)], settingsOf(labels));
    return hasMke(operation) && step(updateMkeHostFlags, planHostsChange);
});

/** `decideHosts` computes the change to `spec.hosts`. */
const updateMke = pipeline((operation: Operation, decideHosts: HostsChangePlanner, membershipChanged: boolean) => {
    if (!hasMke(operation)) return [];
    // Holds `false` until `captureFrom` stores the result of `updateMkeConfig`: whether `spec.hosts` was patched.
    // `step` then passes the stored boolean to `scaleMke`.
    const configChanged = new StepResult(false);
    const isLeaving = decideHosts === planHostRemoval;
    return [
        // MKE's admission webhook rejects writes to MkeConfig until the MkeRelease object is Ready.
        step(waitForRelease, decideHosts),
        configChanged.captureFrom(updateMkeConfig, decideHosts),
        operation.kind === "controller" && step(scaleMke, configChanged, membershipChanged, isLeaving),
    ];
});

/** Waits until MKE's add-ons are stable. The last change of the controllers then spreads its workloads over them. */
const scaleMke = pipeline(
    (operation: Operation, configChanged: boolean, membershipChanged: boolean, isLeaving: boolean) => [
        (configChanged || membershipChanged) && waitForAddons,
        membershipChanged &&
            operation.inputs.mke.redistributeWorkloads &&
            !expectsControllerChange(operation, operation.departures(), isLeaving) &&
            redistributeWorkloads,
    ],
);
