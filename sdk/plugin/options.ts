/** Translates the resource options that a Pulumi program in another language has set on the cluster component. */
import type * as pulumi from "@pulumi/pulumi";
import { warn } from "../warn";
import { sdk } from "../program-sdk";
import { type ConstructRequest, internalsOf, remoteResource } from "../sdk-internals";

interface IneffectiveOption {
    readonly option: string;
    readonly isSet: (request: ConstructRequest) => boolean;
    readonly advice: string;
}

/** Options that do not reach the nodes, and what to do instead. */
const INEFFECTIVE_OPTIONS: readonly IneffectiveOption[] = [
    {
        option: "replaceOnChanges",
        isSet: (request) => request.getReplaceonchangesList().length > 0,
        advice: "use `triggers`",
    },
    {
        option: "replaceWith",
        isSet: (request) => request.getReplaceWithList().length > 0,
        advice: "use `triggers`",
    },
    {
        option: "replacementTrigger",
        isSet: (request) => (request.getReplacementTrigger()?.toJavaScript() ?? null) !== null,
        advice: "use `triggers`",
    },
    {
        option: "deleteBeforeReplace",
        isSet: (request) => request.getDeletebeforereplace(),
        advice: "a node that keeps its address leaves first anyway",
    },
    {
        option: "customTimeouts",
        isSet: (request) => Object.values(request.getCustomtimeouts()?.toObject() ?? {}).some(Boolean),
        advice: "use `timeouts`",
    },
    {
        option: "additionalSecretOutputs",
        isSet: (request) => request.getAdditionalsecretoutputsList().length > 0,
        advice: "make the output a secret in the program",
    },
];

export async function translateClusterOptions(
    request: ConstructRequest,
    inputs: pulumi.Inputs,
    options: pulumi.ComponentResourceOptions,
): Promise<pulumi.ComponentResourceOptions> {
    for (const { option, isSet, advice } of INEFFECTIVE_OPTIONS)
        if (isSet(request))
            await warn(`${request.getName()}: the option ${option} has no effect on the nodes; ${advice}`);
    const inputDependencies = await resourceDependenciesOf(inputs);
    const inputDependencyUrns = new Set(
        await Promise.all(inputDependencies.map(({ urn }) => internalsOf(urn).promise())),
    );
    return {
        ...options,
        // The request's dependencies include those of all inputs. Leave those out: in the cluster's `dependsOn`, they
        // would make every node depend on every machine.
        dependsOn: request
            .getDependenciesList()
            .filter((urn) => !inputDependencyUrns.has(urn))
            .map(remoteResource),
        // Take the URN from the request, because the SDK parses it as a provider reference and cuts off its name.
        ...(request.getDeletedwith() !== "" && { deletedWith: remoteResource(request.getDeletedwith()) }),
    };
}

/** The resources whose outputs the value contains. */
export async function resourceDependenciesOf(value: unknown): Promise<pulumi.Resource[]> {
    return [...(await internalsOf(sdk.output(value)).allResources())];
}
