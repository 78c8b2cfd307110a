import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Facts } from "../../../provider/decide/tasks/facts";
import { decideDeadRemoval } from "../../../provider/decide/tasks/remove";
import { memberIdToHex } from "../../../provider/model/cluster";
import { address, cluster, member, node } from "../build";

describe("a rejected login at an unhealthy controller's address", () => {
    const unhealthy = member("c3", { health: "unhealthy" });
    const departing = {
        owner: "",
        host: address("c3"),
        nodeName: "c3",
        machineId: "machine-c3",
        memberId: memberIdToHex(unhealthy.id),
    };

    /** A worker's Node has the controller's address, and the controller's k0s has just renewed its Lease. */
    function decide(workerHeartbeatAge: number): string {
        const facts = cluster({ members: [unhealthy], nodes: [node("w1", { addresses: [address("c3")] })] });
        const heartbeats = { w1: facts.now - workerHeartbeatAge, "k0s-ctrl-c3": facts.now };
        const decision = decideDeadRemoval(
            { loginRejected: true, cluster: { ...facts, heartbeats } } as unknown as Facts,
            departing,
        );
        return decision.kind === "refuse" ? decision.what : decision.kind;
    }

    it("protects the controller if the worker at that address is silent", () => {
        assert.equal(decide(100_000), "leave-alone");
    });

    it("is attributed to a running worker, but does not prove the controller dead", () => {
        assert.match(decide(0), /not proven dead: controller c3 renewed its Lease/);
    });
});
