/** Registers the resource hooks, and chooses those of each machine. */
import { AsyncLocalStorage } from "node:async_hooks";
import type * as pulumi from "@pulumi/pulumi";
import { messageOf } from "../../provider/basics/errors";
import { formatMessage } from "../../provider/basics/message";
import { addressesOfNode, ownAddressesOf, ownsAddress } from "../../provider/decide/inventory/machine-resource";
import { matchesAnyOf } from "../../provider/model/addresses";
import { isNodeUrn, typeOfUrn } from "../../provider/model/program/owner";
import type { StoredResource } from "../../provider/model/program/stack-state";
import type { RawObject } from "../../provider/model/raw-object";
import { type DeclaredNode, declaredNodes } from "../declared-nodes";
import { oncePerRun } from "../program-run";
import { sdk } from "../program-sdk";
import { requireMembers } from "../sdk-internals";
import { requireStoredState } from "../stored-state";
import { type HookNames, type MachineRequest, registrations } from "./monitor";
import { isMachineType, readMachines, type StoredMachines } from "./stored-machines";

/** The state stores these names, and a delete fails if its hook is missing. Never rename them. */
const CREATE_HOOK = { beforeCreate: "pulumi-mke-before-create" };
const DELETE_HOOK = { beforeDelete: "pulumi-mke-before-delete" };
const UPDATE_HOOKS = {
    beforeUpdate: "pulumi-mke-before-update",
    afterUpdate: "pulumi-mke-after-update",
    onError: "pulumi-mke-on-error",
};

/** These load the SSH client, which a run that changes no machine does not need. */
const loadDelete = () => require("./delete-hook") as typeof import("./delete-hook");
const loadUpdate = () => require("./update-hooks") as typeof import("./update-hooks");

export const registerHooks = oncePerRun(async (): Promise<void> => {
    // One process may run several inline programs, whose state the SDK keeps in the asynchronous context.
    const inRun = AsyncLocalStorage.snapshot();
    const hook = (name: string, action: pulumi.ResourceHookFunction, onDryRun = false): pulumi.ResourceHook =>
        new sdk.ResourceHook(name, (args) => inRun(action, args), { onDryRun });
    const hooks = [
        hook(CREATE_HOOK.beforeCreate, (args) => loadDelete().beforeCreate(args)),
        hook(DELETE_HOOK.beforeDelete, (args) => loadDelete().beforeDelete(args)),
        hook(UPDATE_HOOKS.beforeUpdate, (args) => loadUpdate().beforeUpdate(args), true),
        hook(UPDATE_HOOKS.afterUpdate, (args) => loadUpdate().afterUpdate(args)),
        new sdk.ErrorHook(UPDATE_HOOKS.onError, (args) => inRun(() => loadUpdate().onError(args))),
    ];
    await Promise.all(
        hooks.map((one) => requireMembers<{ __registered: unknown }>(one, ["__registered"]).__registered),
    );
});

/** Pulumi demands `destroy --run-program` while any delete hook is stored, so only a machine that needs one gets it. */
export async function hooksFor(request: MachineRequest): Promise<HookNames> {
    const { urn, inputs, isRetained, deletesFirst, mayBeRenamed } = request;
    await requireStoredState().catch(refuseWithoutState);
    const { resources, nodesByMachine, hasCandidates } = await readMachines();
    // Lets the inputs of the nodes resolve, as far as they do not wait for a resource.
    await new Promise(setImmediate);
    const storedNodes = nodesByMachine.get(urn) ?? [];
    // An alias changes the owner.
    const storedOutputsOf = ({ owner, host }: DeclaredNode): RawObject | undefined =>
        storedNodes.find(({ outputs }) => outputs["owner"] === owner || outputs["host"] === host)?.outputs;
    const isInputAddress = matchesAnyOf(ownAddressesOf({ urn, outputs: inputs }));
    const unlinked = declaredNodes().filter((node) => {
        const [stored, declared] = [storedOutputsOf(node), addressesOfNode({ host: node.host })];
        if (isRetained || (stored === undefined && !isInputAddress(declared))) return false;
        // The final check protects the machine of such a node, unless the machine goes first.
        if (deletesFirst && stored !== undefined && awaitsOtherAddress(node, stored, urn, resources)) return true;
        return isUnlinked(node, [...declared, ...addressesOfNode(stored ?? {})]);
    });
    // Under `ignoreChanges`, `host` may still wait for this machine.
    const staysOnMachine = (node: DeclaredNode): boolean => {
        const storedHost = storedOutputsOf(node)?.["host"];
        return storedHost !== undefined && (node.host ?? storedHost) === storedHost;
    };
    const isStoredType = (): boolean => nodesByMachine.keys().some((other) => typeOfUrn(other) === typeOfUrn(urn));
    const mayRunNode = storedNodes.length > 0 || (mayBeRenamed && !resources.has(urn) && isStoredType());
    if (hasCandidates || unlinked.length > 0) await registerHooks();
    return {
        ...(unlinked.length > 0 && DELETE_HOOK),
        ...(!deletesFirst && unlinked.some(staysOnMachine) && CREATE_HOOK),
        ...(mayRunNode && UPDATE_HOOKS),
    };
}

/** Without the state, any machine may run a node, and an unchanged one would lose its delete hook. */
function refuseWithoutState(error: unknown): never {
    const what = "the stack's state cannot be read, so this run cannot protect the machines of nodes";
    throw new Error(formatMessage({ what, evidence: messageOf(error), advice: "Fix the cause, then run again." }));
}

/** The sources of a node that follows this machine have not resolved, because the machine has yet to be registered. */
function isUnlinked({ sourceUrns }: DeclaredNode, addresses: readonly string[]): boolean {
    const isItsMachine = (urn: string): boolean =>
        !isNodeUrn(urn) && ownsAddress({ urn, outputs: registrations().get(urn)?.outputs ?? {} }, addresses);
    return sourceUrns?.some(isItsMachine) === false;
}

/** True if `host` is to come from an elastic IP or a DNS record, and not from an `apply` that returns the machine's address. */
function awaitsOtherAddress(
    { awaitedSourceTypes: types = [] }: DeclaredNode,
    { host }: RawObject,
    machineUrn: string,
    resources: StoredMachines["resources"],
): boolean {
    if (types.length === 0 || types.some(isMachineType)) return false;
    const ownsHost = (resource: StoredResource | undefined): boolean =>
        resource !== undefined && ownsAddress(resource, addressesOfNode({ host }));
    const isAwaited = ({ urn }: StoredResource): boolean => types.includes(typeOfUrn(urn));
    return !ownsHost(resources.get(machineUrn)) || resources.values().filter(isAwaited).some(ownsHost);
}
