/**
 * The soak's invariant checker. It passes the events and commands of a trial (one seeded run on one simulated cluster)
 * to the invariants, and collects their violations.
 */
import type { Outcome } from "../engine/stack";
import type { SimEvent, Simulation } from "../sim";
import { FaultLog } from "./faults/fault";

/** A rule from `invariants/`. It inspects the simulation, and trusts nothing from the provider but its errors and warnings. */
export interface Invariant {
    onEvent?(event: SimEvent): void;
    beforeCommand?(): void;
    /** `isUndisturbed` means that no fault or interruption occurred during the command. */
    afterCommand?(outcomes: readonly Outcome[], isUndisturbed: boolean): void;
    /** Called when the cluster has had time to settle after a command. */
    afterSettling?(): void;
    /** Called at the end of a trial that has no violation so far. */
    atEnd?(): void;
}

export class Checker {
    /** What the injected faults have done, so that the invariants do not blame the provider for it. */
    readonly faults: FaultLog;
    private readonly invariants = new Set<Invariant>();
    /** The simulated second at which each violation was first reported. */
    private readonly firstReportedAt = new Map<string, number>();

    constructor(readonly sim: Simulation) {
        this.faults = new FaultLog(sim);
    }

    get violations(): string[] {
        return [...this.firstReportedAt].map(([violation, second]) => `${violation} (at ${second.toFixed(1)} s)`);
    }

    get isClean(): boolean {
        return this.firstReportedAt.size === 0;
    }

    /** Enforces the invariants from now on. Returns a function that removes them. */
    add(...invariants: readonly Invariant[]): () => void {
        for (const invariant of invariants) this.invariants.add(invariant);
        return () => invariants.forEach((invariant) => this.invariants.delete(invariant));
    }

    /** Calls a hook of every invariant. */
    notify(callHook: (invariant: Invariant) => void): void {
        for (const invariant of this.invariants) callHook(invariant);
    }

    report(...violations: readonly string[]): void {
        for (const violation of violations)
            if (!this.firstReportedAt.has(violation)) this.firstReportedAt.set(violation, this.sim.now);
    }

    /** Reports the violation unless the condition holds. Unlike an assertion, this does not end the trial. */
    require(condition: boolean, violation: string): void {
        if (!condition) this.report(violation);
    }

    requireSuccess(outcomes: readonly Outcome[]): void {
        for (const { method, node, error } of outcomes)
            if (error !== undefined) this.report(`${method} of ${node} must succeed, but failed: ${error.message}`);
    }

    /** Requires that an `up` had no steps, because the cluster already matched the program. */
    requireNoWork(outcomes: readonly Outcome[]): void {
        this.report(...outcomes.map(({ method, node }) => `a repeated up still had to ${method} ${node}`));
    }
}
