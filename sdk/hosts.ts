import type * as pulumi from "@pulumi/pulumi";
import { normalAddress } from "../provider/model/addresses";
import { ProgramError } from "./program-error";
import { sdk } from "./program-sdk";

/** Maps each host to its resource's name. Kept per program run, because the Automation API runs many in one process. */
const runs = new WeakMap<object, Map<string, string>>();
const withoutEngine = {};

/**
 * Reserves the host for this resource and returns it. Pulumi would accept two resources with the same host, and each
 * would undo the other's work. A duplicate throws at once if it is a string, and fails the resource's registration if
 * it is an output.
 */
export function claimHost(host: pulumi.Input<string>, name: string): pulumi.Input<string> {
    const claimed = hostsOfThisRun();
    if (sdk.Output.isInstance(host) || host instanceof Promise) {
        return sdk.output(host).apply((known) => claim(claimed, known, name));
    }
    return claim(claimed, host, name);
}

function claim(claimed: Map<string, string>, host: string, name: string): string {
    // A JavaScript program can pass any type. The provider's `check` reports that error.
    if (typeof host !== "string") return host;
    const key = normalAddress(host);
    const other = claimed.get(key);
    if (other !== undefined) {
        throw new ProgramError({
            host,
            what: `the resources ${JSON.stringify(other)} and ${JSON.stringify(name)} have the same host`,
            advice: "A machine can be only one node: give each resource its own host, or remove one of the resources.",
        });
    }
    claimed.set(key, name);
    return host;
}

/** Identifies the current program run by its engine connection, because each run has its own. */
function hostsOfThisRun(): Map<string, string> {
    const run = sdk.runtime.getMonitor() ?? withoutEngine;
    const known = runs.get(run) ?? new Map<string, string>();
    runs.set(run, known);
    return known;
}
