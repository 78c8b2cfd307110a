/** Models the target group of a cloud's network load balancer, for tests on real and on simulated machines. */

export const CHECK_INTERVAL_SECONDS = 10;
/** The number of consecutive health check results that changes a target's state. */
const THRESHOLD = 2;

/** Routes only to registered targets, detects health changes with a delay, and never retries a connection. */
export class TargetGroup<T> {
    private readonly states = new Map<T, { state: "initial" | "healthy" | "unhealthy"; results: boolean[] }>();
    private nextIndex = 0;

    /** `hasHairpin` is false for a load balancer that drops a connection which it routes back to the sender. */
    constructor(private readonly hasHairpin = true) {}

    get targets(): T[] {
        return [...this.states.keys()];
    }

    register(...targets: T[]): void {
        for (const target of targets) this.states.set(target, { state: "initial", results: [] });
    }

    deregister(...targets: T[]): void {
        for (const target of targets) this.states.delete(target);
    }

    /** Records the result of one health check. */
    report(target: T, hasPassed: boolean): void {
        const entry = this.states.get(target);
        if (entry === undefined) return;
        entry.results = [...entry.results, hasPassed].slice(-THRESHOLD);
        if (entry.results.filter((result) => result === hasPassed).length === THRESHOLD)
            entry.state = hasPassed ? "healthy" : "unhealthy";
    }

    inState(state: "healthy" | "unhealthy"): T[] {
        return this.targets.filter((target) => this.states.get(target)?.state === state);
    }

    /**
     * Returns the target of a new connection, or undefined if the connection is lost. Without a healthy target, the
     * group fails open and uses the unhealthy targets.
     */
    pick(source: T | undefined): T | undefined {
        const targets = this.inState(this.inState("healthy").length > 0 ? "healthy" : "unhealthy");
        const target = targets[this.nextIndex++ % targets.length];
        return target === source && !this.hasHairpin ? undefined : target;
    }
}
