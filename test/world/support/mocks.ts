/** Helpers for testing the SDK with Pulumi's mock runtime. */
import * as pulumi from "@pulumi/pulumi";
import type { RegisterResourceRequest } from "@pulumi/pulumi/proto/resource_pb";
import { isObject, objectOrEmpty } from "../../../provider/model/raw-object";

export interface RegisteredResource {
    readonly type: string;
    readonly name: string;
    readonly inputs: Record<string, unknown>;
}

const { specialSecretSig, specialSigKey } = pulumi.runtime;

/** Installs the mocks, and returns a list that collects the registered resources. */
export function startMocks(preview = false): RegisteredResource[] {
    const registered: RegisteredResource[] = [];
    const mocks: pulumi.runtime.Mocks = {
        newResource: ({ type, name, inputs }) => {
            registered.push({ type, name, inputs: inputs as Record<string, unknown> });
            const outputs = { nodeName: name, status: "ready", memberId: "1f", apiServer: "https://a:6443" };
            return { id: name, state: { ...(inputs as object), ...outputs } };
        },
        call: () => ({}),
    };
    void pulumi.runtime.setMocks(mocks, "mke", "test", preview, "acme");
    return registered;
}

/** The resource options that the SDK sends to the engine. */
export interface RegisteredOptions {
    /** The sorted names of the resource's dependencies, including those implied by its inputs. */
    readonly waitsFor: readonly string[];
    /** The `deleteBeforeReplace` option. */
    readonly deletedFirst: boolean;
}

/** The mock resource monitor. The SDK does not export its type. */
interface Monitor {
    registerResource(request: RegisterResourceRequest, ...rest: unknown[]): unknown;
}

/** Records the options of each resource that is registered from now on, by name. Call `startMocks` first. */
export function recordOptions(): Map<string, RegisteredOptions> {
    const options = new Map<string, RegisteredOptions>();
    const monitor = pulumi.runtime.getMonitor() as unknown as Monitor;
    const register = monitor.registerResource.bind(monitor);
    monitor.registerResource = (request, ...rest) => {
        const dependencies = request.getDependenciesList().map((urn) => urn.split("::").at(-1) ?? "");
        options.set(request.getName(), {
            waitsFor: dependencies.sort(),
            deletedFirst: request.getDeletebeforereplace(),
        });
        return register(request, ...rest);
    };
    return options;
}

export function resolveOutput<T>(output: pulumi.Output<T>): Promise<T> {
    return new Promise((resolve) => output.apply(resolve));
}

/** Returns whether a registered value is marked as a secret. */
export function isMarkedSecret(value: unknown): boolean {
    return objectOrEmpty(value)[specialSigKey] === specialSecretSig;
}

/** The value as the engine passes it to a dynamic provider. */
export function withoutSecrets(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(withoutSecrets);
    if (!isObject(value)) return value;
    if (isMarkedSecret(value)) return withoutSecrets(value["value"]);
    return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, withoutSecrets(inner)]));
}
