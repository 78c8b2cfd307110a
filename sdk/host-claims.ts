import type * as pulumi from "@pulumi/pulumi";
import { normalizeAddress } from "../provider/model/addresses";
import { mapInput } from "./map-input";
import { ProgramError } from "./program-error";
import { oncePerRun } from "./program-run";

/** Maps each host to its resource's name. */
const getClaimsOfCurrentRun = oncePerRun(() => new Map<string, string>());

/**
 * Reserves the host for this resource and returns it. Pulumi would accept two resources with the same host, and each
 * would undo the other's work. A duplicate throws at once if it is a string, and fails the resource's registration if
 * it is an output.
 */
export function claimHost(host: pulumi.Input<string>, name: string): pulumi.Input<string> {
    const claims = getClaimsOfCurrentRun();
    return mapInput(host, (resolvedHost) => addClaim(claims, resolvedHost, name)) as pulumi.Input<string>;
}

function addClaim(claims: Map<string, string>, host: string, name: string): string {
    // A JavaScript program can pass any type. The provider's `check` reports that error.
    // eslint-disable-next-line @typescript-eslint/no-unsafe-never -- JavaScript can pass any type
    if (typeof host !== "string") return host;
    const key = normalizeAddress(host);
    const existingOwner = claims.get(key);
    if (existingOwner !== undefined) {
        throw new ProgramError({
            host,
            what: `the resources ${JSON.stringify(existingOwner)} and ${JSON.stringify(name)} have the same host`,
            advice: "A machine can be only one node: give each resource its own host, or remove one of the resources.",
        });
    }
    claims.set(key, name);
    return host;
}
