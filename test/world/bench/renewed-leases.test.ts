import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isRenewedSinceStart } from "./renewed-leases";

describe("the benchmark's check of Node Leases", () => {
    it("accepts only a Lease that was renewed after its own node's k0s started", () => {
        const leases = [
            "c10   2027-01-03T01:00:09.000000Z",
            "c1    2027-01-03T00:59:58.123456Z",
            "c2    2027-01-03T01:00:00.900000Z",
            "w1    2027-01-03T01:00:01.500000Z",
            "w2    <none>",
            "",
        ].join("\n");
        const start = Date.parse("2027-01-03T01:00:00Z") / 1000;
        const renewed = ["c1", "c2", "c3", "w1", "w2"].filter((name) => isRenewedSinceStart(leases, name, start));
        assert.deepEqual(renewed, ["w1"]);
        assert.equal(isRenewedSinceStart(leases, "w1", NaN), false);
    });
});
