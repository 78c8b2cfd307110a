import type * as pulumi from "@pulumi/pulumi";
import type { Pending } from "../provider/inspect/pending";
import { MkeControllerNode } from "./controller-node";
import { MkeNode } from "./node";
import { sdk } from "./program-sdk";
import { internalsOf } from "./sdk-internals";

/** What a previewed run has yet to create, among the resources that the value depends on. Their IDs are unknown. */
export async function pendingFor(value: pulumi.Output<unknown>): Promise<Pending> {
    const controllers: string[] = [];
    let hasMachines = false;
    for (const resource of await internalsOf(value).allResources()) {
        if (!sdk.CustomResource.isInstance(resource) || (await internalsOf(resource.id).isKnown)) continue;
        // A node whose address is fixed is tied to its machine by `triggers`.
        hasMachines ||= !(resource instanceof MkeNode) || !(await internalsOf(resource.triggers).isKnown);
        const host = resource instanceof MkeControllerNode ? await internalsOf(resource.host).promise() : undefined;
        if (host !== undefined) controllers.push(host);
    }
    return { controllers, hasMachines };
}
