import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findLeftoverLeases } from "../../../provider/decide/dead-nodes/controller-lease";
import { cluster, etcdMember, member, memberId, node } from "../build";

describe("the Leases that a controller leaves behind", () => {
    const leaver = {
        memberId: memberId("c3"),
        etcdMember: etcdMember("c3", { lease: undefined }),
        names: ["c3", "node-3"],
    };

    it("are the one that its EtcdMember names", () => {
        const object = etcdMember("c3", { lease: "k0s-ctrl-node-3" });
        assert.deepEqual(findLeftoverLeases({ ...leaver, etcdMember: object }, cluster()), ["k0s-ctrl-node-3"]);
    });

    it("are derived from its names if no EtcdMember specifies one", () => {
        for (const etcdMember of [leaver.etcdMember, undefined]) {
            const names = ["node-3", "C3", "c3"];
            const found = findLeftoverLeases({ ...leaver, etcdMember, names }, cluster());
            assert.deepEqual(found, ["k0s-ctrl-node-3", "k0s-ctrl-c3"]);
        }
    });

    it("exclude those that match another controller's host name, Node name or EtcdMember", () => {
        const facts = cluster();
        const others = [
            { members: [...facts.members, member("c9", { name: "node-3" })] },
            { nodes: [...facts.nodes, node("c2", { name: "node-3" })] },
            { etcdMembers: [etcdMember("c2", { lease: "k0s-ctrl-node-3" })] },
        ];
        for (const other of others) {
            assert.deepEqual(findLeftoverLeases(leaver, { ...facts, ...other }), ["k0s-ctrl-c3"]);
            const object = etcdMember("c3", { lease: "k0s-ctrl-node-3" });
            assert.deepEqual(findLeftoverLeases({ ...leaver, etcdMember: object }, { ...facts, ...other }), []);
        }
    });
});
