/**
 * Decides, after the program's last registration, whether Pulumi is about to delete the machine of a node that stays.
 * Pulumi removes a node ahead of its machine only if the node follows the machine through `host` or `triggers`, and
 * only if the run does not skip the node.
 */
import { isDeepStrictEqual } from "node:util";
import { type Message, splitLines } from "../../provider/basics/message";
import { shortLines } from "../../provider/basics/text";
import { addressesOfNode, ownAddressesOf, ownsAddress } from "../../provider/decide/inventory/machine-resource";
import {
    ADD_TRIGGERS_ADVICE,
    keepMachinesAdvice,
    replaceNodesFirstAdvice,
} from "../../provider/model/program/machine-advice";
import { isNodeUrn } from "../../provider/model/program/owner";
import { willCheck } from "../../provider/model/program/selection";
import type { StoredResource } from "../../provider/model/program/stack-state";
import { asArray, asKnownString, containsUnknown } from "../../provider/model/raw-object";
import { sdk } from "../program-sdk";
import { findRegistration, readCommand, type Registration, registrations } from "./monitor";
import { nameOf, readMachines, type StoredMachines } from "./stored-machines";

interface Danger {
    readonly node: StoredResource;
    readonly machine: StoredResource;
    readonly cause: "skipped" | "replaced" | "dropped";
    readonly signOfLife?: Omit<Message, "what">;
}

export async function findRefusals(): Promise<Message[]> {
    const stored = await readMachines();
    const found = (await Promise.all(stored.nodes.map((node) => findDangers(node, stored)))).flat();
    if (found.length === 0) return [];
    const mayDelete = readDeleteFilter();
    const dangers = found.filter(({ machine }) => mayDelete(machine.urn));
    const confirmed = (await Promise.all(dangers.map(unlessDead))).flat();
    return [...Map.groupBy(confirmed, ({ cause }) => cause)].map(([cause, group]) => refuse(cause, group));
}

async function findDangers(node: StoredResource, stored: StoredMachines): Promise<Danger[]> {
    const step = registrations().get(node.urn);
    if (step === undefined || isReplaced(node, step)) return [];
    const machines = stored.machinesByNode.get(node.urn) ?? [];
    const sources = Object.values(step.links ?? {}).flatMap((link) => link.sources);
    const changedSources = listChangedSources(node, step, stored);
    const causeOf = (machine: StoredResource, machineStep: Registration | undefined): Danger["cause"] | undefined => {
        // Its successor may have the same address, but not the same ID.
        const hasStoredId = asArray(node.outputs["triggers"]).includes(machineStep?.id);
        if (changedSources.triggers.includes(machine.urn) && !hasStoredId) return "skipped";
        if (isKept(machine, machineStep, node)) return undefined;
        // Pulumi spares the dependencies of a step that has failed, but not those of a skipped one.
        if (sources.includes(machine.urn)) return step.result === "failed" ? undefined : "skipped";
        if (machineStep === undefined) return "dropped";
        return machineStep.isRetained === true ? undefined : "replaced";
    };
    const dangers = machines.map(async (machine): Promise<Danger[]> => {
        const cause = causeOf(machine, await findRegistration(machine.urn));
        return cause === undefined ? [] : [{ node, machine, cause }];
    });
    if (machines.length > 0) return (await Promise.all(dangers)).flat();
    // An earlier run may have replaced the machine. Its predecessor awaits deletion, which a program cannot see.
    return [...new Set([...changedSources.host, ...changedSources.triggers])]
        .flatMap((urn) => stored.resources.get(urn) ?? [])
        .map((machine) => ({ node, machine, cause: "skipped" }));
}

function isReplaced({ outputs }: StoredResource, { result, id, outputs: { token } }: Registration): boolean {
    return result === "succeeded" && (id === "" || (asKnownString(token) ?? outputs["token"]) !== outputs["token"]);
}

/** The sources of each input whose new value Pulumi has kept from the node. */
function listChangedSources(
    node: StoredResource,
    { result, outputs, links = {} }: Registration,
    stored: StoredMachines,
): Record<"host" | "triggers", readonly string[]> {
    const hasOtherAddress = (urn: string): boolean => {
        const source = stored.resources.get(urn);
        return (
            source !== undefined &&
            ownAddressesOf(source).length > 0 &&
            !ownsAddress(source, addressesOfNode(node.outputs))
        );
    };
    const changedSourcesOf = (name: string): readonly string[] => {
        const { value, sources = [] } = links[name] ?? {};
        const storedValue = node.outputs[name];
        const wasSkipped =
            result === "skipped" || (result === "succeeded" && isDeepStrictEqual(outputs[name], storedValue));
        if (!wasSkipped || isDeepStrictEqual(value, storedValue)) return [];
        if (value !== undefined && !containsUnknown(value)) return sources;
        // A source has failed, or a preview has yet to change it.
        const isPending = (urn: string): boolean => sdk.runtime.isDryRun() && registrations().get(urn)?.id === "";
        return sources.filter((urn) => isPending(urn) || hasOtherAddress(urn));
    };
    // A node's first `triggers` replace nothing.
    const hasTriggers = asArray(node.outputs["triggers"]).length > 0;
    return { host: changedSourcesOf("host"), triggers: hasTriggers ? changedSourcesOf("triggers") : [] };
}

function isKept(machine: StoredResource, step: Registration | undefined, node: StoredResource): boolean {
    if (step !== undefined && step.result !== "succeeded") return true;
    const isSame = sdk.runtime.isDryRun() ? step !== undefined && step.id !== "" : step?.id === machine.outputs["id"];
    if (step !== undefined && isSame) return true;
    // An update may have given the node a new address. A skipped node only echoes its inputs.
    const nodeStep = registrations().get(node.urn);
    const addresses = [node.outputs, nodeStep?.result === "succeeded" ? nodeStep.outputs : {}].flatMap(addressesOfNode);
    const ownsNode = ([urn, { id, outputs }]: readonly [string, Registration]): boolean =>
        id !== "" && !isNodeUrn(urn) && ownsAddress({ urn, outputs }, addresses);
    // An alias may have renamed it.
    return step === undefined ? registrations().entries().some(ownsNode) : ownsNode([machine.urn, step]);
}

/** If the CLI's flags cannot be read, the run may delete anything. */
function readDeleteFilter(): (urn: string) => boolean {
    const command = readCommand();
    // Under `--run-program`, a refresh deletes nothing, and a destroy also deletes the nodes.
    if (command.name === "refresh" || command.name === "destroy") return () => false;
    return (urn) => willCheck(command, urn) !== false;
}

/** A skipped node is not examined, because the run has failed anyway, or passes without its flags. */
async function unlessDead(danger: Danger): Promise<Danger[]> {
    if (danger.cause === "skipped") return [danger];
    const { findSignOfLife, readClusterOf } = require("./cluster") as typeof import("./cluster");
    const signOfLife = findSignOfLife(danger.node, await readClusterOf(danger.node));
    return signOfLife === undefined ? [] : [{ ...danger, signOfLife }];
}

function refuse(cause: Danger["cause"], dangers: readonly Danger[]): Message {
    const urns = dangers.map(({ machine }) => machine.urn);
    const evidence = shortLines(
        dangers.map(({ node, machine, signOfLife }) =>
            [`the node ${nameOf(node)} on ${nameOf(machine)}`, ...splitLines(signOfLife?.evidence)].join(": "),
        ),
    );
    if (cause === "skipped")
        return {
            what: "the run stops before its deletes, because it skips a node whose machine may have been replaced",
            evidence,
            advice: "Fix any other error, or revert the edit. Then run `pulumi up` without `--target` and `--exclude`.",
        };
    const replacedAdvice = sdk.runtime.isDryRun() ? ADD_TRIGGERS_ADVICE : replaceNodesFirstAdvice(urns);
    return {
        what: `the run stops before its deletes, because the machine of a node that stays is ${cause}`,
        evidence,
        advice: [
            cause === "dropped" ? keepMachinesAdvice(urns) : replacedAdvice,
            dangers.find(({ signOfLife }) => signOfLife?.advice !== undefined)?.signOfLife?.advice,
        ],
    };
}
