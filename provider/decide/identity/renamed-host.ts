import { adviceText } from "../../basics/errors";
import type { Drift } from "../../model/drift";
import { describeDrift } from "../../model/drift-sentences";
import { type HostFacts, registeredNodeName } from "../../model/host";
import { FIRST_TRIGGERS_ADVICE } from "../../model/refusals";
import type { RepairAction } from "../tables/repair-actions";
import { NO_REPAIR, type Repair, type RepairSituation } from "../repair/repair-plan";
import { type Refusal, refuse } from "../plans/refusal";
import type { Scenario } from "../tables/matrix";
import { runsWorker } from "./role";
import { isNodeDownScenario, k0sUnitOf } from "./scenario";

/**
 * Detects a host that was renamed after it joined, and returns the new name. Suppose that w1 is renamed to w9. After
 * its next start, the kubelet calls itself w9, but its certificate is still for w1. It can then neither update the Node
 * w1 nor register a Node w9.
 */
export function findChangedNodeName(host: Pick<HostFacts, "units" | "hostName">, nodeName: string): string | undefined {
    const { controller, worker } = host.units;
    const hasKubelet = controller === undefined ? worker !== undefined : runsWorker(controller);
    // A host without a kubelet has no Node, so it is not affected.
    if (!hasKubelet) return undefined;
    const newName = registeredNodeName(host);
    return newName === nodeName ? undefined : newName;
}

export function hostRenameDrift(newName: string, nodeName: string): Drift {
    return { kind: "renamed", subject: newName, node: nodeName };
}

export function describeHostRename(newName: string, nodeName: string): string {
    return describeDrift(hostRenameDrift(newName, nodeName));
}

export function hostRenameAdvice(host: Pick<HostFacts, "units">, nodeName: string): string {
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return adviceText([
        `Rename the machine back to ${nodeName}: run \`hostnamectl set-hostname ${nodeName}\`, then \`systemctl ` +
            `restart ${service}\` on it.`,
        "Or change `triggers`, which resets the host and rejoins it under the new name.",
        FIRST_TRIGGERS_ADVICE,
    ]);
}

/** Refuses to restart k0s on a renamed host. Until that restart, the kubelet keeps working under its old name. */
export function refuseRestartIfRenamed(
    host: Pick<HostFacts, "units" | "hostName">,
    nodeName: string,
): Refusal | undefined {
    const newName = findChangedNodeName(host, nodeName);
    if (newName === undefined) return undefined;
    const what = `${describeHostRename(newName, nodeName)}: restarting k0s would disconnect the kubelet from the cluster`;
    const advice = adviceText([
        `Restore the host name: run \`hostnamectl set-hostname ${nodeName}\` on the host; k0s needs no restart.`,
        "Or change `triggers`, which resets the host and rejoins it under the new name.",
        FIRST_TRIGGERS_ADVICE,
    ]);
    return { ...refuse(what, [], { topic: "renamed-machine" }), advice };
}

/** None of these actions can repair a Node whose host was renamed. */
const INEFFECTIVE_ACTIONS: readonly RepairAction[] = ["nothing", "wait-ready", "restart", "start", "adopt"];

/**
 * If a node is down and its host was renamed, returns a plan that fails with advice for the user. Returns undefined if
 * the planned repair `action` should go ahead. `scenario` classifies the node's state (node-matrix.md). `drift`
 * describes the problems found so far.
 */
export function failRepairIfRenamed(
    { host, nodeName }: RepairSituation,
    scenario: Scenario,
    { action, drift }: Pick<Repair, "action" | "drift">,
): Repair | undefined {
    if (!isNodeDownScenario(scenario) || k0sUnitOf(host) === undefined) return undefined;
    const newName = findChangedNodeName(host, nodeName);
    if (newName === undefined || !INEFFECTIVE_ACTIONS.includes(action)) return undefined;
    return {
        ...NO_REPAIR,
        drift: [hostRenameDrift(newName, nodeName), ...drift],
        action: "fail",
        topic: "renamed-machine",
        advice: hostRenameAdvice(host, nodeName),
    };
}
