/**
 * Waits for MKE 4 (Mirantis Kubernetes Engine) to adapt to an added or removed node, and optionally restarts its
 * workloads to spread them over the controllers. MkeConfig is the custom resource that configures MKE, and its
 * `spec.hosts` lists the nodes. An MkeRelease describes one version of MKE.
 */
import type { WorkloadObject } from "../../model/mke";
import type { HostsChangePlanner } from "../../decide/mke/mke-hosts";
import {
    MKE_NAMESPACES,
    workloadsToRedistribute,
    findRelease,
    describePendingRollouts,
} from "../../decide/mke/mke-state";
import { type Deadline, waitFor } from "../../basics/deadline";
import { isFailure, recover } from "../../basics/errors";
import { ADDONS_STABLE_MS } from "../timing";
import type { Operation } from "../operation";
import { mkeHostInputsOf } from "./host-inputs";
import { formatCount, shortList } from "../../basics/text";
import { nothingToDo, type Outcome, stage, withWarning } from "../stage";

/** How many unfinished rollouts a progress line lists. */
const MAX_ROLLOUTS_SHOWN = 4;

/**
 * Waits until the MkeRelease is Ready, so that MkeConfig can be patched (MKE 4 "Add nodes", "MkeRelease readiness
 * wait"). A membership change makes the release temporarily not Ready, and MkeConfig's webhook rejects every write
 * unless the release for `spec.version` is Ready. Does not wait if no patch is needed. Nor does it wait if no release
 * matches: the webhook then decides whether to accept the patch.
 */
export const waitForRelease = stage(
    "waiting for the MkeRelease",
    ({ timeouts }) => timeouts.addons,
    pollUntilReleaseReady,
);

export async function pollUntilReleaseReady(
    operation: Operation,
    planHostsChange: HostsChangePlanner,
    deadline: Deadline,
): Promise<Outcome> {
    const { cluster, inputs } = operation;
    return waitFor<Outcome>({
        stage: "waiting for the MkeRelease",
        host: inputs.host,
        deadline,
        maxInterval: 5000,
        advice: "Check `kubectl get mkereleases -A -o yaml`; then run again: only the MkeConfig update remains.",
        poll: async () => {
            const [config, releases] = await Promise.all([cluster.kube.mke.config(), cluster.kube.mke.releases()]);
            if (config === undefined || planHostsChange(config.hosts, mkeHostInputsOf(operation)).kind !== "patch")
                return { done: nothingToDo("not needed") };
            const { version } = config;
            if (version === undefined) return { done: "MkeConfig specifies no version" };
            const release = findRelease(version, releases);
            if (release === undefined) return { done: `no MkeRelease found for ${version}` };
            return release.ready
                ? { done: release.name }
                : { pendingReason: `MkeRelease ${release.name} is not Ready: ${release.state}` };
        },
    });
}

/**
 * Waits until MKE's operator and workloads are stable (MKE 4 "Add nodes", "Addon scale-out wait"). The node's change is
 * already complete, so a failure is only a warning (observed.md 13).
 */
export const waitForAddons = stage(
    "waiting for the add-ons",
    ({ timeouts }) => timeouts.addons,
    (operation: Operation, deadline: Deadline) =>
        warnOnFailure(async () => {
            const workloadCount = await waitForStableWorkloads(operation, deadline, ADDONS_STABLE_MS);
            return `${formatCount(workloadCount, "workload")} stable`;
        }),
);

/**
 * Restarts MKE's workloads to spread them over the controllers (MKE 4 "Add nodes", "Workload redistribution"). A
 * failure is only a warning.
 */
export const redistributeWorkloads = stage(
    "redistributing workloads",
    ({ timeouts }) => timeouts.addons,
    (operation: Operation, deadline: Deadline) => {
        return warnOnFailure(async () => {
            const workloads = workloadsToRedistribute(await readWorkloads(operation));
            const restartedAt = new Date().toISOString().replace(/\.\d+Z$/, "Z");
            for (const workload of workloads) await operation.cluster.kube.mke.restart(workload, restartedAt);
            await waitForStableWorkloads(operation, deadline, 0);
            return `${formatCount(workloads.length, "workload")} restarted`;
        });
    },
);

/**
 * Waits until MKE's workloads are stable, and returns their number. If MkeConfig has no `observedGeneration`, they must
 * stay stable for `minStableMs` milliseconds.
 */
async function waitForStableWorkloads(operation: Operation, deadline: Deadline, minStableMs: number): Promise<number> {
    let stableSince: number | undefined;
    return waitFor<number>({
        stage: "waiting for the add-ons",
        host: operation.inputs.host,
        deadline,
        interval: 500,
        maxInterval: 5000,
        poll: async () => {
            const [config, workloads] = await Promise.all([
                operation.cluster.kube.mke.config(),
                readWorkloads(operation),
            ]);
            const unstableReasons = describePendingRollouts(config, workloads);
            if (unstableReasons.length > 0) {
                stableSince = undefined;
                return { pendingReason: shortList(unstableReasons, MAX_ROLLOUTS_SHOWN, "; ") };
            }
            stableSince ??= performance.now();
            const reportsGeneration = config?.observedGeneration !== undefined;
            const isStable = reportsGeneration || performance.now() - stableSince >= minStableMs;
            return isStable
                ? { done: workloads.length }
                : { pendingReason: "waiting to confirm that the workloads are stable" };
        },
    });
}

async function readWorkloads({ cluster }: Operation): Promise<readonly WorkloadObject[]> {
    const lists = await Promise.all(MKE_NAMESPACES.map((namespace) => cluster.kube.mke.workloads(namespace)));
    return lists.flat();
}

async function warnOnFailure(body: () => Promise<string>): Promise<Outcome> {
    return recover(body(), "any", (error) => {
        if (isFailure(error, "engine-gone")) throw error;
        return withWarning(`incomplete, continuing: ${error.details.what}`);
    });
}
