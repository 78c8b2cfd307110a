/** Subscriptions to the events of a simulation, and the matchers that tests share. */
import type { SimEvent, Simulation } from "../sim";
import { READ_ONLY_SCRIPTS } from "../support/read-only-scripts";

export type Listener = (event: SimEvent) => void;
export type Matcher = (event: SimEvent) => boolean;

const listeners = new WeakMap<Simulation, Set<Listener>>();

/**
 * Adds a listener and returns a function that removes it. A direct call of `Simulation.onEvent` disconnects these
 * listeners.
 */
export function subscribe(sim: Simulation, listener: Listener): () => void {
    const subscribed = listeners.get(sim) ?? new Set();
    listeners.set(sim, subscribed.add(listener));
    // The set is copied, because a listener may add or remove listeners.
    sim.onEvent((event) => [...subscribed].forEach((notify) => notify(event)));
    return () => void subscribed.delete(listener);
}

/** Returns a listener that runs the action once, at the nth matching event. The count starts at 1. */
export function atNth(count: number, matches: Matcher, action: Listener): Listener {
    let remaining = count;
    return (event) => {
        if (remaining > 0 && matches(event) && --remaining === 0) action(event);
    };
}

/** Matches the start of a hook or a maintenance command, on the named host or on any host. */
export function isCommandStart(command: string, hostName?: string): Matcher {
    return ({ detail, host, values }) =>
        detail === "run-command" && values?.["COMMAND"] === command && (hostName === undefined || host === hostName);
}

/** Matches the start of any of these remote scripts. */
export function isScript(...names: readonly string[]): Matcher {
    return ({ kind, detail }) => kind === "program" && names.includes(detail);
}

/** Matches the start of the script that resets a host. */
export const isReset = isScript("reset");
/** Matches the moment at which a reset erases k0s from a host. */
export const isErasure: Matcher = ({ kind, detail }) => kind === "host" && detail === "reset";
export const isCordon: Matcher = ({ values }) => values?.["body"]?.includes('"unschedulable":true') === true;
export const isEviction: Matcher = ({ detail }) => detail.endsWith("/eviction");
/** Matches a remote script that may change its host. */
export const isHostChange: Matcher = ({ kind, detail }) => kind === "program" && !READ_ONLY_SCRIPTS.has(detail);

/** Matches a change to a host, to a Kubernetes object or to etcd. */
export function isChange(event: SimEvent): boolean {
    return event.kind === "api-write" || event.kind === "etcd-write" || isHostChange(event);
}

/** A step is any change, apart from the many writes that renew a lock. */
export const isStep: Matcher = (event) => isChange(event) && !/^PUT .*\/leases\/pulumi-mke-/.test(event.detail);

/** Returns what a script does to the k0s service, such as "start" or "stop", or "" for any other event. */
export function serviceActionOf(event: SimEvent): string {
    return isScript("service")(event) ? (event.values?.["ACTION"] ?? "") : "";
}
