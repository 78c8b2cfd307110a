import type * as pulumi from "@pulumi/pulumi";
import { defined } from "../provider/basics/defined";
import { sdk } from "./program-sdk";

const refusing: pulumi.dynamic.ResourceProvider = {
    check: (_olds, news: { reason: string }) => Promise.resolve({ failures: [{ property: "", reason: news.reason }] }),
    create: () => Promise.reject(new Error("unreachable: check always fails")),
};

/**
 * Fails an `up` before its deletes, with a resource that is always invalid and so never reaches the state. A rejected promise would not
 * do: an inline Automation API program reports it only after the deletes. `destroy --run-program` checks no resource, and goes on.
 */
export function refuseUpdate(name: string, reason: string, parent?: pulumi.Resource): pulumi.Resource {
    return new Refusal(name, reason, parent);
}

class Refusal extends sdk.dynamic.Resource {
    constructor(name: string, reason: string, parent?: pulumi.Resource) {
        super(refusing, name, { reason }, defined({ parent }), "mke", "Refusal");
    }
}
