import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { ClusterFacts } from "../../../provider/model/cluster";
import { verifyDead } from "../../../provider/stages/checks/verify-dead";
import type { Operation } from "../../../provider/stages/operation";

describe("proving that a controller without heartbeats is dead", () => {
    const members = [{ id: 3n, name: "c3", peerHosts: ["10.0.0.3"], health: "unhealthy" }];
    const facts = { members, nodes: [], etcdMembers: [], heartbeats: {}, now: 1e6 } as unknown as ClusterFacts;

    function assertHeld(openPort: string): Promise<void> {
        const probePort = (host: string, port: number) =>
            Promise.resolve(`${host}:${port}` === openPort ? "open" : "blocked");
        const operation = { cluster: { helperController: { address: "10.0.0.1", probePort } }, inputs: { host: "c3" } };
        return verifyDead(operation as unknown as Operation, { memberId: "3" }, facts);
    }

    it("fails exactly while a survivor can connect to its etcd peer port", async () => {
        await assertHeld("10.0.0.2:2380");
        await assert.rejects(assertHeld("10.0.0.3:2380"), { name: "RefusedError", topic: "living-node" });
    });
});
