import type { Resource } from "@pulumi/pulumi";
import { ownerOf } from "../provider/model/owner";
import { sdk } from "./program-sdk";
import { lineageOf } from "./sdk-internals";

/** Tells a resource from all others, as its URN does: two components may each have a node of one name. */
export function ownerIn(name: string, parent: Resource | undefined): string {
    const stack = [organization(), sdk.getProject(), sdk.getStack()].join("/");
    return ownerOf({ stack, parents: lineageOf(parent).types.join("$"), name });
}

/** Every engine names one; mocks that a test sets need not, and then it is the one that backends without organisations have. */
function organization(): string {
    try {
        return sdk.getOrganization();
    } catch {
        return "organization";
    }
}
