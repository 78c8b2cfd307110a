import { type HostFacts, registeredName } from "../../model/host";
import type { RepairAction } from "../tables/mending";
import { failing, type Repair, type RepairSituation } from "../plans/repair-plan";
import { type Refusal, refuse } from "../plans/refusal";
import type { Scenario } from "../tables/matrix";
import { runsWorker } from "./role";
import { isDown, unitOf } from "./scenario";

/**
 * The name that k0s would register under, if a host rename has made it differ from the Node's. The kubelet's
 * certificate covers only the old name, so after its next start it can neither update the Node nor register a new one.
 */
export function renamedTo(host: Pick<HostFacts, "units" | "hostName">, nodeName: string): string | undefined {
    const { controller } = host.units;
    if (controller === undefined ? host.units.worker === undefined : !runsWorker(controller)) return undefined;
    const name = registeredName(host);
    return name === nodeName ? undefined : name;
}

export function describeRenamed(name: string, nodeName: string): string {
    return `the machine was renamed to ${name}, but its Node is ${nodeName}`;
}

export function renamedAdvice(host: Pick<HostFacts, "units">, nodeName: string): string {
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return (
        `Rename the machine back to ${nodeName} (run \`hostnamectl set-hostname ${nodeName}\`, then ` +
        `\`systemctl restart ${service}\` on it), or change \`triggers\`, which resets the host and rejoins it ` +
        "under the new name."
    );
}

/** Refuses to restart k0s on a renamed host. Until that restart, the kubelet keeps working under its old name. */
export function refuseRenamingRestart(
    host: Pick<HostFacts, "units" | "hostName">,
    nodeName: string,
): Refusal | undefined {
    const name = renamedTo(host, nodeName);
    if (name === undefined) return undefined;
    const what = `${describeRenamed(name, nodeName)}: restarting k0s would disconnect the kubelet from the cluster`;
    const advice =
        `Restore the host name (run \`hostnamectl set-hostname ${nodeName}\` on the host; k0s needs no restart), or change ` +
        "`triggers`, which resets the host and rejoins it under the new name.";
    return { ...refuse(what, [], "renamed-machine"), advice };
}

/** None of these actions can repair a Node whose host was renamed. */
const INEFFECTIVE: readonly RepairAction[] = ["nothing", "wait-ready", "restart", "start", "adopt"];

export function failRenamed(
    { host, nodeName }: RepairSituation,
    scenario: Scenario,
    { action, drift }: Pick<Repair, "action" | "drift">,
): Repair | undefined {
    const name = isDown(scenario) && unitOf(host) !== undefined ? renamedTo(host, nodeName) : undefined;
    if (name === undefined || !INEFFECTIVE.includes(action)) return undefined;
    return {
        ...failing([describeRenamed(name, nodeName), ...drift], "renamed-machine"),
        advice: renamedAdvice(host, nodeName),
    };
}
