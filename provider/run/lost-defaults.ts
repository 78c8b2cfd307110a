import { formatMessage } from "../basics/message";
import type { Log } from "../basics/log";
import { haveCommonAddress } from "../model/addresses";
import { parseLifecycle } from "../model/program/intent";
import { containsUnknown, objectOrEmpty, type RawObject } from "../model/raw-object";
import type { Run } from "./run";

const WARNING = formatMessage({
    what: 'the controllers have `defaults: "v1"`, but this worker does not, because its `cluster` is not their output itself',
    evidence: "Only the default of `drain.protection` is inherited.",
    advice: 'Set `defaults: "v1"` on the pool or worker.',
});

/**
 * Returns true if a worker lacks the `defaults` of its controllers, and warns once for each pool. `recordedDefaults` are
 * the values in the cluster, which count only if the run has checked none of these controllers.
 */
export function warnOfLostDefaults(
    { program, clusterChecks }: Run,
    inputs: RawObject,
    log: Pick<Log, "warn">,
    recordedDefaults: readonly unknown[] = [],
): boolean {
    if (inputs["role"] !== "worker" || inputs["defaults"] !== undefined) return false;
    const declaredDefaults = program
        .checkedInputs()
        .filter((other) => other["role"] !== "worker" && haveCommonAddress(controllersOf(other), controllersOf(inputs)))
        .map(({ defaults }) => defaults);
    if (!(declaredDefaults.length > 0 ? declaredDefaults : recordedDefaults).includes("v1")) return false;
    const key = `defaults ${parseLifecycle(inputs["lifecycle"]).component ?? String(inputs["owner"])}`;
    if (!clusterChecks.has(key)) log.warn(WARNING);
    clusterChecks.add(key);
    return true;
}

function controllersOf({ cluster }: RawObject): string[] {
    return [objectOrEmpty(cluster)["controllers"]]
        .flat()
        .map((entry) => objectOrEmpty(entry)["host"] ?? entry)
        .filter((host): host is string => typeof host === "string" && !containsUnknown(host));
}
