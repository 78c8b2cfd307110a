import type * as pulumi from "@pulumi/pulumi";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { sdk } from "./program-sdk";

const alwaysFailingProvider: pulumi.dynamic.ResourceProvider = {
    check: (_olds, news: { reason: string }) => Promise.resolve({ failures: [{ property: "", reason: news.reason }] }),
    create: () => Promise.reject(new Error("unreachable: check always fails")),
};

/**
 * Makes `pulumi up` fail before it deletes anything, by declaring a resource that is always invalid and so never
 * reaches the state. A rejected promise is not enough, because an inline Automation API program reports it only after
 * the deletes. `pulumi destroy --run-program` is not blocked, because it does not call `check` on any resource.
 */
export function refuseUpdate(name: string, reason: string, parent?: pulumi.Resource): pulumi.Resource {
    return new Refusal(alwaysFailingProvider, name, { reason }, omitUndefined({ parent }), "mke", "Refusal");
}

class Refusal extends sdk.dynamic.Resource {}
