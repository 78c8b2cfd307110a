import { type HostFacts, registeredName } from "../../model/host";
import type { RepairAction } from "../tables/mending";
import { failing, type Repair, type RepairSituation } from "../plans/repair-plan";
import { type Refusal, refuse } from "../plans/refusal";
import type { Scenario } from "../tables/matrix";
import { runsWorker } from "./role";
import { isDown, unitOf } from "./scenario";

/**
 * The name that a machine's k0s goes by, where that is not its Node's any more: it was renamed. Its kubelet may speak for the old
 * name only, by its certificate, so that from its next start on nothing keeps the Node alive and no new one comes.
 */
export function renamedTo(host: Pick<HostFacts, "units" | "hostName">, nodeName: string): string | undefined {
    const { controller } = host.units;
    if (controller === undefined ? host.units.worker === undefined : !runsWorker(controller)) return undefined;
    const name = registeredName(host);
    return name === nodeName ? undefined : name;
}

/** What became of it, in one clause. */
export function describeRenamed(name: string, nodeName: string): string {
    return `the machine was renamed to ${name}, but its Node is ${nodeName}`;
}

/** How to mend it. */
export function renamedAdvice(host: Pick<HostFacts, "units">, nodeName: string): string {
    const service = host.units.controller === undefined ? "k0sworker" : "k0scontroller";
    return (
        `Rename the machine back to ${nodeName} (run \`hostnamectl set-hostname ${nodeName}\`, then ` +
        `\`systemctl restart ${service}\` on it), or change \`triggers\`, which resets the host and rejoins it ` +
        "under the new name."
    );
}

/** A running kubelet keeps the name it started with, so a new host name does no harm until k0s restarts. */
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

/** Waiting, starting and restarting are of no use to a Node whose machine is called otherwise. */
const OF_NO_USE: readonly RepairAction[] = ["nothing", "wait-ready", "restart", "start", "adopt"];

export function failRenamed(
    { host, nodeName }: RepairSituation,
    scenario: Scenario,
    { action, drift }: Pick<Repair, "action" | "drift">,
): Repair | undefined {
    const name = isDown(scenario) && unitOf(host) !== undefined ? renamedTo(host, nodeName) : undefined;
    if (name === undefined || !OF_NO_USE.includes(action)) return undefined;
    return {
        ...failing([describeRenamed(name, nodeName), ...drift], "renamed-machine"),
        advice: renamedAdvice(host, nodeName),
    };
}
