/** A network option that keeps tests with unreachable machines fast. */
import type { Simulation } from "./simulation";

/** Makes connections to unreachable machines fail at once, as with "no route to host", so that tests do not wait for timeouts. */
export function failFast({ world: { network } }: Simulation): void {
    const originalRoute = network.route.bind(network);
    network.route = (...request) => {
        const route = originalRoute(...request);
        return route.verdict === "blocked" ? { ...route, verdict: "refused" } : route;
    };
}
