/** Translates k0sctl's `spec.options`. Only values that the file states are carried over, not k0sctl's defaults. */
import { defined } from "../../basics/defined";
import type { Bag } from "../../model/bag";
import { type ListedHost, nonEmpty } from "../listed";
import type { Field } from "./field";

const UNITS: Readonly<Record<string, number>> = { h: 3600, m: 60, s: 1, ms: 0.001 };
const DURATION_PART = /(\d+(?:\.\d+)?)(ms|h|m|s)/g;

/**
 * Drain options that pulumi-mke always treats as true. If one is false, kubectl refuses to drain a node that has such
 * pods.
 */
const ALWAYS_ON: Readonly<Record<string, string>> = {
    force: "pods without a controller are always evicted",
    ignoreDaemonSets: "pods of DaemonSets never block a drain",
    deleteEmptyDirData: "pods with emptyDir volumes are always evicted",
};

/** Returns a function that adds the input `drain` to a host. */
export function readOptions(options: Field): (host: ListedHost) => ListedHost {
    const drain = drainOf(options.child("drain"));
    const evict = options.child("evictTaint");
    const [isEnabled, onControllers] = [evict.child("enabled").boolean(), evict.child("controllerWorkers").boolean()];
    const taint = evict.child("taint").text() ?? "k0sctl.k0sproject.io/evict=true";
    const evictTaint = `${taint}:${evict.child("effect").text() ?? "NoExecute"}`;
    for (const field of [...options.remaining(), ...evict.remaining()].filter(({ isSet }) => isSet))
        field.warn(`${field.name} is not converted; see the inputs timeouts, drain.concurrency and maxUnavailable`);
    return (host) => {
        const isTainted = isEnabled && (host.kind === "worker" || onControllers);
        const own = nonEmpty({ ...drain, ...(isTainted && { evictTaint }) });
        return own === undefined || host.inputs["role"] === "controller"
            ? host
            : { ...host, inputs: { ...host.inputs, drain: own } };
    };
}

function drainOf(drain: Field): Bag {
    const isOff = (field: Field): boolean => field.text() !== undefined && !field.boolean();
    for (const [name, why] of Object.entries(ALWAYS_ON))
        if (isOff(drain.child(name))) drain.child(name).warn(`${name}: false is ignored: ${why}`);
    const inputs = defined({
        enabled: isOff(drain.child("enabled")) ? false : undefined,
        timeout: secondsOf(drain.child("timeout")),
        gracePeriod: secondsOf(drain.child("gracePeriod")),
        podSelector: drain.child("podSelector").text(),
    });
    for (const field of drain.remaining().filter(({ isSet }) => isSet))
        field.warn(`${field.name} is ignored: there is no matching input`);
    return inputs;
}

/** A Go duration, in whole seconds. k0sctl treats zero as not set. */
function secondsOf(field: Field): number | undefined {
    const text = field.constant();
    if (!["", "0"].includes(text.replace(DURATION_PART, ""))) {
        field.warn(`${field.name} is ignored: it is not a duration such as 90s or 5m`);
        return undefined;
    }
    const parts = [...text.matchAll(DURATION_PART)].map(([, amount, unit = ""]) => Number(amount) * (UNITS[unit] ?? 0));
    return Math.ceil(parts.reduce((sum, part) => sum + part, 0)) || undefined;
}
