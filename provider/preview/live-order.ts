/**
 * Predicts the work that Pulumi's order of steps keeps from finishing in one run. A control plane's first node precedes
 * its other nodes, a resource is either created or updated, and deletes come last.
 */
import { refuseLateRemovals } from "../decide/removal/late-removals";
import type { Facts } from "../decide/tasks/facts";
import type { NodeUpdate } from "../decide/tasks/update";
import type { NodeInputs } from "../model/inputs";
import { isOlder } from "../model/versions/k0s-version";
import { isFollower, upgradeTarget } from "../model/versions/upgrade";
import type { LivePreviewContext } from "./live-report";
import type { UpgradeStart } from "./live-steps";
import { precedesThirdController, SECOND_RUN, THIRD_CONTROLLER_WARNING } from "./second-run";

/** Call for each in-place update. Returns when it takes place, if it waits for another controller's join or second run. */
export function forecastTiming(context: LivePreviewContext, facts: Facts, plan: NodeUpdate): string | undefined {
    const { run, earlierSteps, report } = context;
    const { inputs, cluster, nodeName } = facts;
    const { clusterId } = cluster.helperController;
    if (inputs.role === "worker") {
        const controller = earlierSteps.deferredUpgrades.get(clusterId);
        const isHeldBack = controller !== undefined && plan.upgrade !== undefined && plan.blockers.length > 0;
        return isHeldBack ? `in the second run, after ${controller}` : undefined;
    }
    if (plan.upgrade?.isFirstController === true) recordUpgradeStart(context, facts);
    if (plan.awaitsControllerJoin !== true) return undefined;
    const component = run.program.componentOf(inputs);
    if (!precedesThirdController(inputs.owner, component)) {
        const exception = component?.joinsFirst === true ? "" : `; if that depends on this resource, ${SECOND_RUN}`;
        return `once a third controller has joined${exception}`;
    }
    report.warn(THIRD_CONTROLLER_WARNING);
    if (plan.upgrade !== undefined) earlierSteps.deferredUpgrades.set(clusterId, nodeName);
    return "in the second run";
}

/** Call for a create that finds k0s installed. Warns if the program asks for a newer version. */
export function warnOfUpgradeAfterAdoption({ earlierSteps, report }: LivePreviewContext, facts: Facts): void {
    const { requested, host, cluster, nodeName } = facts;
    const [from, to] = [host?.binary?.version, upgradeTarget(requested)];
    if (requested.upgrade !== "in-place" || from === undefined || to === undefined || !isOlder(from, to)) return;
    report.warn(`${SECOND_RUN} to upgrade ${nodeName} from ${from} to ${to}: this run only adopts it`);
    if (requested.role !== "worker") earlierSteps.deferredUpgrades.set(cluster.helperController.clusterId, nodeName);
}

/**
 * Call for a controller that is the first to get a new version. In `pulumi up` it checks its workers' versions, which a
 * preview learns only from each worker's own inputs.
 */
export function recordUpgradeStart({ run, earlierSteps }: LivePreviewContext, { inputs, cluster }: Facts): void {
    const prefix = run.program.componentOf(inputs)?.prefix;
    if (prefix === undefined) return;
    const start: UpgradeStart = { prefix, cluster, host: inputs.host, refusals: new Map() };
    for (const { kind, owner, links = [] } of run.program.nodes())
        if (kind === "worker" && links.includes(prefix)) earlierSteps.upgradeStartsByWorker.set(owner, start);
}

/** Reports that the controller of `recordUpgradeStart` would refuse this worker's version. Contacts no host. */
export function checkWorkerVersion({ run, earlierSteps, report }: LivePreviewContext, inputs: NodeInputs): void {
    const start = earlierSteps.upgradeStartsByWorker.get(inputs.owner);
    const target = upgradeTarget(inputs);
    // A follower waits for the next run instead.
    if (start === undefined || target === undefined || isFollower(inputs)) return;
    const { prefix, cluster, refusals } = start;
    const refusal = refusals.getOrInsertComputed(target, () =>
        refuseLateRemovals(prefix, [target], cluster, run.departures(cluster.helperController.clusterId)),
    );
    if (refusal !== undefined) report.addRefusal("the upgrade", start.host, refusal, { earlierSteps: [] });
}
