import { Registry } from "../../adapters/registry/client";
import { loginFrom, type RegistryLogin } from "../../adapters/registry/docker-config";
import { type ArtifactReference, parseReference, registryOf } from "../../adapters/registry/reference";
import { InputError } from "../../basics/errors";
import type { Operation } from "../operation";

/** The cluster is optional, because it does not exist yet when the first controller fetches k0s. */
export type RegistryUser = Pick<Operation, "inputs"> & Partial<Pick<Operation, "cluster" | "clusterFacts">>;

/** A registry client and the artifact to read from it. */
export interface OpenRegistry {
    readonly registry: Registry;
    readonly reference: ArtifactReference;
}

/**
 * Opens the registry of `k0s.ociArtifact`. Credentials and CA come from the inputs, or else from MkeConfig if it names
 * the same registry (MKE 4 "Add nodes", "Registry verification"). The host never needs them, because this process
 * fetches the artifact.
 */
export async function openRegistry(operation: RegistryUser, artifact: string, stage: string): Promise<OpenRegistry> {
    const { registry: given, host } = operation.inputs;
    const reference = parseReference(artifact);
    const own = loginOf(given.username, given.password);
    const fromMke =
        own === undefined || given.caCertificate === undefined
            ? await fromMkeConfig(operation, reference.registry, own === undefined)
            : undefined;
    if (given.username !== undefined && given.password === undefined) {
        throw new InputError({ stage, host, what: "registry.username is given without registry.password" });
    }
    const access = { login: own ?? fromMke?.login, ca: given.caCertificate ?? fromMke?.ca };
    return { registry: new Registry(reference.registry, access, stage), reference };
}

function loginOf(username: string | undefined, password: string | undefined): RegistryLogin | undefined {
    return username === undefined || password === undefined ? undefined : { username, password };
}

async function fromMkeConfig(
    { clusterFacts, cluster }: RegistryUser,
    registry: string,
    withLogin: boolean,
): Promise<{ login: RegistryLogin | undefined; ca: string | undefined } | undefined> {
    if (cluster === undefined || clusterFacts?.mke !== true) return undefined;
    const image = (await cluster.kube.mke.config())?.imageRegistry;
    if (image === undefined || registryOf(image.url) !== registry.toLowerCase()) return undefined;
    const secret = withLogin ? image.credentialsSecretName : undefined;
    const content = secret === undefined ? undefined : await cluster.kube.mke.dockerConfig(secret);
    return {
        login: content === undefined ? undefined : loginFrom(content, registry),
        ca: image.caData === undefined ? undefined : pemOf(image.caData),
    };
}

/** `caData` is PEM, or PEM in base64 as Kubernetes writes bytes. */
function pemOf(caData: string): string {
    return caData.includes("-----BEGIN") ? caData : Buffer.from(caData, "base64").toString("utf8");
}
