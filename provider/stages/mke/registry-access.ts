import { Registry } from "../../adapters/registry/client";
import { findRegistryCredentials, type RegistryCredentials } from "../../adapters/registry/docker-config";
import { type ArtifactReference, parseReference, registryOf } from "../../adapters/registry/reference";
import { InputError } from "../../basics/errors";
import type { Operation } from "../operation";

/** The cluster is optional, because it does not exist yet when the first controller fetches k0s. */
export type RegistryContext = Pick<Operation, "inputs"> & Partial<Pick<Operation, "cluster" | "clusterFacts">>;

/** A registry client and the artifact to read from it. */
export interface ArtifactSource {
    readonly registry: Registry;
    readonly reference: ArtifactReference;
}

/**
 * Opens the registry of `k0s.ociArtifact`. Credentials and CA come from the inputs, or else from MkeConfig if it names
 * the same registry (MKE 4 "Add nodes", "Registry verification"). The host never needs them, because this process
 * fetches the artifact.
 */
export async function openRegistry(
    operation: RegistryContext,
    artifact: string,
    stage: string,
): Promise<ArtifactSource> {
    const { registry: registryInputs, host } = operation.inputs;
    const reference = parseReference(artifact);
    const { username, password } = registryInputs;
    const inputCredentials = username === undefined || password === undefined ? undefined : { username, password };
    const needsCredentials = inputCredentials === undefined;
    const needsCa = registryInputs.caCertificate === undefined;
    const mkeAccess =
        needsCredentials || needsCa
            ? await readMkeRegistryAccess(operation, reference.registry, needsCredentials)
            : undefined;
    if (username !== undefined && password === undefined) {
        throw new InputError({ stage, host, what: "registry.username is given without registry.password" });
    }
    const access = {
        credentials: inputCredentials ?? mkeAccess?.credentials,
        ca: registryInputs.caCertificate ?? mkeAccess?.ca,
    };
    return { registry: new Registry(reference.registry, access, stage), reference };
}

async function readMkeRegistryAccess(
    { clusterFacts, cluster }: RegistryContext,
    registry: string,
    needsCredentials: boolean,
): Promise<{ credentials: RegistryCredentials | undefined; ca: string | undefined } | undefined> {
    if (cluster === undefined || clusterFacts?.mke !== true) return undefined;
    const imageRegistry = (await cluster.kube.mke.config())?.imageRegistry;
    if (imageRegistry === undefined || registryOf(imageRegistry.url) !== registry.toLowerCase()) return undefined;
    const secretName = needsCredentials ? imageRegistry.credentialsSecretName : undefined;
    const content = secretName === undefined ? undefined : await cluster.kube.mke.dockerConfig(secretName);
    return {
        credentials: content === undefined ? undefined : findRegistryCredentials(content, registry),
        ca: imageRegistry.caData === undefined ? undefined : decodePem(imageRegistry.caData),
    };
}

/** `caData` is PEM, or PEM in base64 as Kubernetes writes bytes. */
function decodePem(caData: string): string {
    return caData.includes("-----BEGIN") ? caData : Buffer.from(caData, "base64").toString("utf8");
}
