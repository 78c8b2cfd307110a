import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { warningsFor } from "../../../provider/decide/state/warnings";

describe("warnings about a node", () => {
    const now = Date.parse("2030-03-01T00:00:00Z");
    const inDays = (days: number): string =>
        warningsFor({ certificatesExpire: now + days * 86_400_000 }, { alarms: [], now }).join();

    it("report certificates from 30 days before their expiry", () => {
        assert.equal(inDays(31), "");
        assert.match(inDays(30), /expire on 2030-03-31.*restart k0s/);
        assert.match(inDays(-1), /expired on 2030-02-28/);
    });

    it("report etcd's database from 80% of its quota, until the alarm replaces the warning", () => {
        const at = (size: number, alarms: string[] = []): string[] =>
            warningsFor({}, { alarms, etcdSpace: { size, quota: 1000 }, now });
        assert.deepEqual([at(799).length, at(800).length], [0, 1]);
        assert.match(at(1001, ["NOSPACE on 1"]).join("\n"), /^etcd has exceeded[^\n]*$/);
    });

    it("report a full etcd once, also for an unreachable host", () => {
        assert.equal(warningsFor(undefined, { alarms: ["NOSPACE on 1", "NOSPACE on 2"], now }).length, 1);
        assert.deepEqual(warningsFor({}, { alarms: ["CORRUPT on 1"], now }), []);
    });
});
