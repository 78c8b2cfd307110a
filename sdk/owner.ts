import type { Resource } from "@pulumi/pulumi";
import { formatOwner } from "../provider/model/program/owner";
import { sdk } from "./program-sdk";
import { lineageOf } from "./sdk-internals";

/**
 * The ID that marks a node as owned by this resource. Like a URN, it includes the stack and the parents' types, because
 * two components may each have a node with the same name.
 */
export function buildOwnerId(name: string, parent: Resource | undefined): string {
    const stack = [getOrganizationOrDefault(), sdk.getProject(), sdk.getStack()].join("/");
    return formatOwner({ stack, parents: lineageOf(parent).types.join("$"), name });
}

/** Pulumi's mocks may not set an organisation. The fallback is the name that self-managed backends use. */
function getOrganizationOrDefault(): string {
    try {
        return sdk.getOrganization();
    } catch {
        return "organization";
    }
}
