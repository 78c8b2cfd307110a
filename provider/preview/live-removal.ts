/** Live preview (`PULUMI_MKE_PREVIEW=live`) of a node's removal, for both deletes and replacements. */
import { shortList } from "../basics/text";
import { clusterAfter } from "../decide/plans/forecast";
import { isRefusal } from "../decide/plans/refusal";
import { recordedControllers } from "../decide/state/recorded-nodes";
import type { ClusterFacts } from "../model/cluster";
import type { DrainInputs, NodeInputs } from "../model/inputs";
import { withDryRun } from "../operations/dry-run";
import type { Component } from "../run/program";
import type { FoundOutputs } from "../state/outputs";
import { withoutWaiting } from "./live-inputs";
import type { LiveCheck } from "./live-report";

export interface Removal {
    readonly inputs: NodeInputs;
    readonly clusterId: string | undefined;
    /** The node's stored outputs. If undefined, the node is identified by the ownership file on its host. */
    readonly state: FoundOutputs | undefined;
    /** undefined if the node's stored settings are not available. */
    readonly drain: DrainInputs | undefined;
    /** The node's control plane or worker pool, as the program declares it now. */
    readonly component: Component | undefined;
    /** True if Pulumi runs this delete after all creates and updates. */
    readonly runsLast: boolean;
    /** True if the removal may not take place, or not with these settings. A refusal is then only a warning. */
    readonly isTentative: boolean;
}

export function removalOf(host: string | undefined): string {
    return host === undefined ? "the removal" : `the removal of ${host}`;
}

/** Returns false if the node could not be identified on its host. */
export function checkRemoval({ run, steps, report }: LiveCheck, removal: Removal): Promise<boolean> {
    const { inputs, state, runsLast, isTentative } = removal;
    const subject = removalOf(inputs.host);
    const earlier = steps.before(removal.clusterId, runsLast);
    let joined: readonly string[] = [];
    return withDryRun(run, withoutWaiting(inputs), state, {
        project: ({ cluster }) => {
            joined = [...earlier.joined, ...pendingJoins(removal, cluster)];
            return clusterAfter(cluster, { removed: earlier.removed, joined });
        },
        use: async ({ known, checksOf, facts: { host, nodeName } }, { isAlone, cluster: { kube } }) => {
            if (known?.owner !== inputs.owner) return false;
            const plan = known.remove;
            const circumstances = {
                after: earlier.after,
                runsLast,
                isTentative,
                isHostUnreachable: host === undefined,
            };
            // This is the only controller now, so the dry run plans to destroy the cluster. In the real run, other
            // controllers join first.
            if (isAlone && joined.length > 0)
                report.notChecked(subject, `it depends on the join of ${shortList(joined)}`);
            else if (isRefusal(plan)) report.refused(subject, inputs.host, plan, circumstances);
            else if (plan.kind === "end-cluster") report.warn(`${subject} would destroy the cluster`);
            else if (plan.kind === "leave-alone") report.found(`${subject} changes nothing: ${plan.why}`);
            else {
                const description = [`${subject} is permitted`, ...plan.notes].join("; ");

                report.checked({ subject, host: inputs.host, description }, await checksOf(plan), circumstances);
            }
            const drains = plan.kind === "remove" ? plan.steps.drain : isRefusal(plan) && host !== undefined;
            if (drains) await report.drain(kube, { nodeName, settings: removal.drain, isRemoval: true }, circumstances);
            return true;
        },
    });
}

/** The listed controllers that are not etcd members yet. They join before Pulumi starts its final deletes. */
function pendingJoins({ component, inputs, runsLast }: Removal, cluster: ClusterFacts): string[] {
    if (!runsLast || component === undefined || inputs.role === "worker") return [];
    const recorded = recordedControllers(cluster, []);
    return component.hosts
        .filter(({ host }) => !recorded.some((node) => node.host === host))
        .map(({ key, host }) => host ?? key);
}
