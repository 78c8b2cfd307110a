/** The ways on, once a run is refused because Pulumi would delete the machine of a node. */
import { adviceToPaste } from "../../basics/message";
import { shellQuoteIfNeeded } from "../../basics/shell";

export const ADD_TRIGGERS_ADVICE =
    "Revert the machine's change, add the machine's ID to the node's `triggers`, and run `pulumi up`. Then change the machine.";

export function replaceNodesFirstAdvice(machineUrns: readonly string[]): string {
    const introduction = "The new machine exists. Take the node's `host` from its outputs, and replace the node first:";
    return adviceToPaste(introduction, excludeCommand(machineUrns));
}

export function excludeCommand(urns: readonly string[]): string {
    return `pulumi up ${[...new Set(urns)].map((urn) => `--exclude ${shellQuoteIfNeeded(urn)}`).join(" ")}`;
}

export function keepMachinesAdvice(machineUrns: readonly string[]): string {
    const commands = machineUrns.map((urn) => `pulumi state delete ${shellQuoteIfNeeded(urn)}`);
    return [
        "Declare the machine again, or remove its node in an earlier `pulumi up`.",
        adviceToPaste("To keep the machine, but stop managing it, run:", commands),
    ].join("\n");
}
