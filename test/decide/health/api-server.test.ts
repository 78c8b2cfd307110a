import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { blameApiServers } from "../../../provider/decide/health/api-server";
import { cluster, member, NOW } from "../build";

const SYMPTOM = "w1 cannot reach the Service kubernetes";
const members = [member("c1"), member("c2", { health: "unhealthy" })];

describe("the warning about a failed connection to the API", () => {
    it("begins with the running controller whose API server is unreachable", () => {
        const warning = blameApiServers(SYMPTOM, { ...cluster({ members }), heartbeats: { "k0s-ctrl-c2": NOW } });
        assert.match(warning, /^the API server of c2 .*\. That may be why w1 cannot reach/);
    });

    it("does not blame a dead controller, which has left the Service", () => {
        assert.equal(blameApiServers(SYMPTOM, { ...cluster({ members }), heartbeats: {} }), SYMPTOM);
    });
});
