import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { manualLeaveAdvice } from "../../../provider/decide/join/leave-advice";
import type { Member } from "../../../provider/model/cluster";
import { member } from "../build";

describe("advice to remove a member by hand", () => {
    const dead = member("c3", { health: "unhealthy" });
    const advice = (...others: Member[]): string =>
        manualLeaveAdvice({ members: [member("c1"), ...others], etcdMembers: [] }).join();

    it("names the unhealthy member", () => {
        assert.match(advice(member("c2"), dead), /`k0s etcd leave --peer-address 10\.0\.0\.3`/);
    });

    it("is withheld without quorum, for unknown health and for a shared address", () => {
        assert.equal(advice(dead), "");
        assert.equal(advice(member("c2"), { ...dead, health: "unknown" }), "");
        assert.equal(advice(member("c2", { peerHosts: dead.peerHosts }), dead), "");
    });
});
