/** Measures the removal of three replaced controllers, from the engine's events. */
import assert from "node:assert/strict";
import type { EngineEvent } from "@pulumi/pulumi/automation";

/** How long the examples' hook waits for the load balancer. */
const DELAY_SECONDS = 130;

/** Asserts that the three controllers waited for the balancer concurrently, and prints how long their removal took. */
export function assertDelayPaidOnce(events: readonly EngineEvent[]): void {
    const seconds = secondsSpannedBy(events.filter(startsOrEndsRemoval));
    console.log(
        `lab: removing the controllers took ${seconds} s, ${(seconds / DELAY_SECONDS).toFixed(2)} times the delay`,
    );
    const hookEnds = events.filter(({ diagnosticEvent }) =>
        /leaveBalancer … \d+ commands/.test(diagnosticEvent?.message ?? ""),
    );
    assert.equal(hookEnds.length, 3);
    assert.ok(secondsSpannedBy(hookEnds) < DELAY_SECONDS, "one hook started after another had ended");
}

function startsOrEndsRemoval({ resourcePreEvent, resOutputsEvent }: EngineEvent): boolean {
    const { metadata, planning = false } = resourcePreEvent ?? resOutputsEvent ?? {};
    return !planning && metadata?.op === "delete-replaced" && metadata.type.endsWith(":ControllerNode");
}

function secondsSpannedBy(events: readonly EngineEvent[]): number {
    const times = events.map(({ timestamp }) => timestamp);
    return Math.max(...times) - Math.min(...times);
}
