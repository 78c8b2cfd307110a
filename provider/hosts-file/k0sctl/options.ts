/** Translates k0sctl's `spec.options`. Only values that the file states are carried over, not k0sctl's defaults. */
import { parseGoDuration } from "../../basics/go-duration";
import { omitUndefined, undefinedIfEmpty } from "../../basics/omit-undefined";
import type { RawObject } from "../../model/raw-object";
import type { HostEntry } from "../host-list";
import type { Field } from "./field";

/**
 * k0sctl's equivalents of the `kubectl drain` flags. pulumi-mke always drains as if these options were true. Each value
 * is the explanation to print if the file sets that option to false.
 */
const ALWAYS_ON_DRAIN_OPTIONS: Readonly<Record<string, string>> = {
    force: "pods without a controller are always evicted",
    ignoreDaemonSets: "pods of DaemonSets never block a drain",
    deleteEmptyDirData: "pods with emptyDir volumes are always evicted",
};

/** Returns a function that adds the input `drain` to a host. */
export function readSpecOptions(options: Field): (host: HostEntry) => HostEntry {
    const drain = readDrain(options.child("drain"));
    const evict = options.child("evictTaint");
    const isEnabled = evict.child("enabled").boolean();
    const taintsControllers = evict.child("controllerWorkers").boolean();
    const taint = evict.child("taint").text() ?? "k0sctl.k0sproject.io/evict=true";
    const evictTaint = `${taint}:${evict.child("effect").text() ?? "NoExecute"}`;
    for (const field of [...options.unreadChildren(), ...evict.unreadChildren()].filter(({ isSet }) => isSet))
        field.warn(`${field.name} is not converted; see the inputs timeouts, drain.concurrency and maxUnavailable`);
    return (host) => {
        const isTainted = isEnabled && (host.kind === "worker" || taintsControllers);
        const hostDrain = undefinedIfEmpty({ ...drain, ...(isTainted && { evictTaint }) });
        // Unlike "controller+worker", the role "controller" runs no kubelet, so such a host has nothing to drain.
        if (hostDrain === undefined || host.inputs["role"] === "controller") return host;
        return { ...host, inputs: { ...host.inputs, drain: hostDrain } };
    };
}

function readDrain(drain: Field): RawObject {
    const isExplicitlyFalse = (field: Field): boolean => field.text() !== undefined && !field.boolean();
    for (const [name, reason] of Object.entries(ALWAYS_ON_DRAIN_OPTIONS))
        if (isExplicitlyFalse(drain.child(name))) drain.child(name).warn(`${name}: false is ignored: ${reason}`);
    const inputs = omitUndefined({
        enabled: isExplicitlyFalse(drain.child("enabled")) ? false : undefined,
        timeout: readDurationSeconds(drain.child("timeout")),
        gracePeriod: readDurationSeconds(drain.child("gracePeriod")),
        podSelector: drain.child("podSelector").text(),
    });
    for (const field of drain.unreadChildren().filter(({ isSet }) => isSet))
        field.warn(`${field.name} is ignored: there is no matching input`);
    return inputs;
}

/** A Go duration, in whole seconds. k0sctl treats zero as not set. */
function readDurationSeconds(field: Field): number | undefined {
    // `resolveNow` returns the field's text with environment variables substituted.
    const seconds = parseGoDuration(field.resolveNow());
    if (seconds === undefined) field.warn(`${field.name} is ignored: it is not a duration such as 90s or 5m`);
    return seconds || undefined;
}
