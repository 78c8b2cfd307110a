/** Refuses the changes of nodes that would make Pulumi delete what a Kubernetes provider has deployed (safety.md 44). */
import { readEngineArguments } from "../adapters/local/engine-arguments";
import { type Advice, RefusedError } from "../basics/errors";
import { shellQuoteIfNeeded } from "../basics/shell";
import { haveCommonAddress, hostOfUrl } from "../model/addresses";
import { nodeKindOf } from "../model/inputs";
import { IDENTIFIER_LINE, isKubernetesProvider, type StoredKubeconfig } from "../model/program/kubernetes-providers";
import { parsePulumiCommand } from "../model/program/pulumi-command";
import { nameOfUrn } from "../model/program/selection";
import type { StoredResource } from "../model/program/stack-state";
import { asString, type RawObject } from "../model/raw-object";
import { readStoredResources } from "../operations/reconcile/stored-outputs";
import type { Run } from "../run/run";
import type { NodeOutputs } from "../state/outputs";

type StoredIdentity = Pick<NodeOutputs, "owner" | "token" | "role" | "host">;

/** Call for a stored controller that the program drops, or gives another address. */
export function requireUnusedServer(kubeconfigs: readonly StoredKubeconfig[] | undefined, controller: RawObject): void {
    const addresses = [controller["host"], controller["peerAddress"]].flatMap((address) => asString(address) ?? []);
    const urns = (kubeconfigs ?? [])
        .filter(({ clusterId }) => clusterId === controller["clusterId"])
        .filter(({ server }) => haveCommonAddress([hostOfUrl(server) ?? ""], addresses))
        .map(({ urn }) => urn);
    if (urns.length > 0) throw providerError(addresses[0], urns, "its kubeconfig points at this controller");
}

/**
 * True if Pulumi may have replaced the machine behind the node's `host` already. It is then too late to refuse: after the
 * advised `--target` run, Pulumi would no longer wait for the old node before it deletes the old machine. The provider
 * survives nonetheless, because its kubeconfig keeps the old server.
 */
export async function mayHaveNewMachine(run: Run, old: NodeOutputs, isUpdate: boolean): Promise<boolean> {
    const resources = (await readStoredResources(run, old.owner)) ?? [];
    const machines = resourcesOf(old, resources).flatMap((node) => node.propertyDependencies?.["host"] ?? []);
    return resources.some(({ urn, isPendingDelete }) => machines.includes(urn) && (isUpdate || isPendingDelete));
}

function resourcesOf({ token }: StoredIdentity, resources: readonly StoredResource[]): StoredResource[] {
    return resources.filter(({ outputs }) => outputs["token"] === token);
}

/**
 * Call for a node that Pulumi deletes before it creates the successor. `machineInputs` are the node's inputs whose
 * sources Pulumi deletes first too. It decides by the dependencies in the state, whatever the program has now.
 */
export async function requireIndependentProviders(
    run: Run,
    old: StoredIdentity,
    machineInputs: readonly string[],
): Promise<void> {
    // `destroy --target-dependents` makes the same calls, and is meant to delete the dependents.
    if (parsePulumiCommand(readEngineArguments(), {}).name === "destroy") return;
    const resources = (await readStoredResources(run, old.owner)) ?? [];
    const deleted = resourcesOf(old, resources).flatMap(({ urn, propertyDependencies = {} }) => [
        urn,
        ...machineInputs.flatMap((name) => propertyDependencies[name] ?? []),
    ]);
    const urns = resources
        .filter(({ urn, isPendingDelete }) => isKubernetesProvider(urn) && !isPendingDelete)
        .filter(({ inputs, propertyDependencies = {} }) => {
            const decisiveInput = inputs["clusterIdentifier"] === undefined ? "kubeconfig" : "clusterIdentifier";
            return propertyDependencies[decisiveInput]?.some((urn) => deleted.includes(urn));
        })
        .map(({ urn }) => urn);
    const reason = `its stored inputs depend on this ${nodeKindOf(old.role)} or its machine, which is deleted first`;
    if (urns.length > 0) throw providerError(old.host, urns, reason);
}

/** Call for a delete-first node that seems new. So does one that `--replace` names, and Pulumi calls no `diff` for it. */
export async function requireIndependentOfStoredNode(run: Run, inputs: RawObject): Promise<void> {
    const { owner, role, host } = inputs as unknown as StoredIdentity;
    const stored = (await readStoredResources(run, owner))?.find(
        (node) => node.outputs["owner"] === owner && !node.isPendingDelete && !node.isPendingReplacement,
    );
    if (stored)
        await requireIndependentProviders(run, { owner, role, host, token: String(stored.outputs["token"]) }, []);
}

function providerError(host: string | undefined, urns: readonly string[], reason: string): RefusedError {
    const advice: Advice = [
        "The node was not changed.",
        "Make sure that the provider has this input, with the `cluster` of its kubeconfig:",
        `    ${IDENTIFIER_LINE}`,
        "Store it in a run of its own, then repeat this run:",
        `    pulumi up ${urns.map((urn) => `--target ${shellQuoteIfNeeded(urn)}`).join(" ")}`,
        "If a run has already replaced a machine, also target that machine's node.",
    ];
    return new RefusedError({
        stage: "planning the change",
        host,
        what: "Pulumi would replace a Kubernetes provider, and delete everything that it has deployed",
        evidence: urns.map((urn) => `provider ${JSON.stringify(nameOfUrn(urn))}: ${reason}`).join("\n"),
        advice,
        topic: "kubernetes-provider",
    });
}
