import type * as pulumi from "@pulumi/pulumi";
import { sdk } from "./program-sdk";

/** Warns from the user's program. `text` is one clause, or the result of `formatMessage`. */
export function warn(text: string, resource?: pulumi.Resource): Promise<void> {
    return sdk.log.warn(text, resource);
}
