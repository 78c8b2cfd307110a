/** Serializes the stubs as Pulumi does. A stub is a dynamic provider that forwards to `pulumi-mke/provider`. */
import * as pulumi from "@pulumi/pulumi";
import { bootstrapStub, controllerStub, joinTokenStub, workerStub } from "../../../sdk/stub";

/** Returns the serialized provider that Pulumi stores with a resource. */
export async function stubText(kind: "controller" | "worker"): Promise<string> {
    return (await serializedStub(kind)).text;
}

export function serializedStub(kind: "controller" | "worker" | "bootstrap" | "joinToken") {
    // The variable's name appears in the serialized text, so it must stay `provider`.
    const provider = {
        controller: controllerStub,
        worker: workerStub,
        bootstrap: bootstrapStub,
        joinToken: joinTokenStub,
    }[kind];
    return pulumi.runtime.serializeFunction(() => provider, { allowSecrets: true });
}
