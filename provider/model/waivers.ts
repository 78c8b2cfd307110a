/** The advice that offers an environment variable to override a check. Each offer states all that the variable gives up. */
import { adviceToPaste, formatMessage } from "../basics/message";
import { shellQuoteIfNeeded } from "../basics/shell";
import { shortList } from "../basics/text";
import { ACCEPT_DEGRADED_ENV } from "./checks/health";
import { removeUnreachableCommand } from "./program/intent";
import { ALLOW_SETTINGS_ENV } from "./settings/table";

export const ACCEPT_DEGRADED_COST = formatMessage({
    what: "For each node that it lists, the variable gives up:",
    evidence: [
        "- its volumes: if the run removes or rebuilds the node, data that exists only there is lost",
        "- its pods: a drain continues even if they cannot run elsewhere",
        "- its health checks, and the checks that a new node can take over from an old one",
        "- on a controller, the rollback of harmful settings and, if it is unreachable, the check of its encryption keys",
    ],
});

export const REMOVE_UNREACHABLE_COST =
    "That removes each listed host from the cluster even if it cannot be drained or erased, and gives up the data that exists only there.";

export const ALLOW_SETTINGS_COST =
    "That turns off the refusal for each listed setting on every node. pulumi-mke migrates nothing, so the change can break the cluster.";

/** `purpose` starts the sentence, as in "To continue without these pods". `names` are hosts or Node names. */
export function acceptDegradedAdvice(purpose: string, names: readonly string[], command = "pulumi up"): string {
    return offer(purpose, `${assign(ACCEPT_DEGRADED_ENV, names)} ${command}`, ACCEPT_DEGRADED_COST);
}

export function acceptNodeAdvice(nodeName: string): string {
    return acceptDegradedAdvice("To accept the node as it is", [nodeName]);
}

export function permitRemovalAdvice(purpose: string, hosts: readonly string[], ...flags: readonly string[]): string {
    return offer(purpose, [removeUnreachableCommand(hosts), ...flags].join(" "), REMOVE_UNREACHABLE_COST);
}

/** `machine` names it, as in "a controller's machine". A program that creates its machines has no address to edit. */
export function replaceDeadMachineAdvice(machine: string, hosts: readonly string[]): string {
    return formatMessage({
        what: `If ${machine} is gone for good, replace it:`,
        evidence: [
            "- If the program creates the machine, add `--replace URN` to the command below. `pulumi stack --show-urns` lists URNs: take the instance's, not the node's.",
            "- Otherwise give its resource the address of a new machine, or delete it from the program.",
        ],
        advice: permitRemovalAdvice("Then", hosts),
    });
}

export function confirmNewMachinesAdvice(hosts: readonly string[], ...flags: readonly string[]): string {
    return permitRemovalAdvice(`If you reinstalled or replaced ${shortList(hosts)}`, hosts, "--refresh", ...flags);
}

export function allowSettingsAdvice(purpose: string, names: readonly string[]): string {
    return offer(purpose, `${assign(ALLOW_SETTINGS_ENV, names)} pulumi up`, ALLOW_SETTINGS_COST);
}

function offer(purpose: string, command: string, cost: string): string {
    return `${adviceToPaste(`${purpose}, run:`, command)}\n${cost}`;
}

function assign(variable: string, values: readonly string[]): string {
    return `${variable}=${shellQuoteIfNeeded([...new Set(values)].join(","))}`;
}
