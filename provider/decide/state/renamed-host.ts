import { type HostFacts, registeredNodeName } from "../../model/host";
import type { RepairAction } from "../tables/repair-actions";
import { unrepairableDrift, type Repair, type RepairSituation } from "../plans/repair-plan";
import { type Refusal, refuse } from "../plans/refusal";
import type { Scenario } from "../tables/matrix";
import { runsWorker } from "./role";
import { isNodeDownScenario, k0sUnitOf } from "./scenario";

/**
 * The name that k0s would register under, if a host rename has made it differ from the Node's. The kubelet's
 * certificate covers only the old name, so after its next start it can neither update the Node nor register a new one.
 */
export function findChangedNodeName(host: Pick<HostFacts, "units" | "hostName">, nodeName: string): string | undefined {
    const { controller } = host.units;
    if (controller === undefined ? host.units.worker === undefined : !runsWorker(controller)) return undefined;
    const newName = registeredNodeName(host);
    return newName === nodeName ? undefined : newName;
}

export function describeHostRename(newName: string, nodeName: string): string {
    return `the machine was renamed to ${newName}, but its Node is ${nodeName}`;
}

export function hostRenameAdvice(host: Pick<HostFacts, "units">, nodeName: string): string {
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return (
        `Rename the machine back to ${nodeName} (run \`hostnamectl set-hostname ${nodeName}\`, then ` +
        `\`systemctl restart ${service}\` on it), or change \`triggers\`, which resets the host and rejoins it ` +
        "under the new name."
    );
}

/** Refuses to restart k0s on a renamed host. Until that restart, the kubelet keeps working under its old name. */
export function refuseRestartIfRenamed(
    host: Pick<HostFacts, "units" | "hostName">,
    nodeName: string,
): Refusal | undefined {
    const newName = findChangedNodeName(host, nodeName);
    if (newName === undefined) return undefined;
    const what = `${describeHostRename(newName, nodeName)}: restarting k0s would disconnect the kubelet from the cluster`;
    const advice =
        `Restore the host name (run \`hostnamectl set-hostname ${nodeName}\` on the host; k0s needs no restart), or change ` +
        "`triggers`, which resets the host and rejoins it under the new name.";
    return { ...refuse(what, [], "renamed-machine"), advice };
}

/** None of these actions can repair a Node whose host was renamed. */
const INEFFECTIVE_ACTIONS: readonly RepairAction[] = ["nothing", "wait-ready", "restart", "start", "adopt"];

export function failRepairIfRenamed(
    { host, nodeName }: RepairSituation,
    scenario: Scenario,
    { action, drift }: Pick<Repair, "action" | "drift">,
): Repair | undefined {
    const newName =
        isNodeDownScenario(scenario) && k0sUnitOf(host) !== undefined ? findChangedNodeName(host, nodeName) : undefined;
    if (newName === undefined || !INEFFECTIVE_ACTIONS.includes(action)) return undefined;
    return {
        ...unrepairableDrift([describeHostRename(newName, nodeName), ...drift], "renamed-machine"),
        advice: hostRenameAdvice(host, nodeName),
    };
}
