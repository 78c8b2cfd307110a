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
    const all = listeners.get(sim) ?? new Set();
    listeners.set(sim, all.add(listener));
    sim.onEvent((event) => [...all].forEach((each) => each(event)));
    return () => void all.delete(listener);
}

/** Returns a listener that runs the action once, at the nth matching event. The count starts at 1. */
export function atNth(count: number, matches: Matcher, action: Listener): Listener {
    let remaining = count;
    return (event) => {
        if (remaining > 0 && matches(event) && --remaining === 0) action(event);
    };
}

/** Matches the start of a hook or a maintenance command. */
export function ran(command: string, name?: string): Matcher {
    return ({ detail, host, values }) =>
        detail === "run-command" && values?.["COMMAND"] === command && host === (name ?? host);
}

/** Matches the start of any of these remote scripts. */
export function isScript(...names: readonly string[]): Matcher {
    return ({ kind, detail }) => kind === "program" && names.includes(detail);
}

export const isReset: Matcher = isScript("reset");

export function isCordon({ values }: SimEvent): boolean {
    return values?.["body"]?.includes('"unschedulable":true') === true;
}

export function isEviction({ detail }: SimEvent): boolean {
    return detail.endsWith("/eviction");
}

/** Matches a remote script that may change its host. */
export function isHostChange({ kind, detail }: SimEvent): boolean {
    return kind === "program" && !READ_ONLY_SCRIPTS.has(detail);
}

/** Matches a change to a host, to a Kubernetes object or to etcd. */
export function isChange(event: SimEvent): boolean {
    return event.kind === "api-write" || event.kind === "etcd-write" || isHostChange(event);
}
