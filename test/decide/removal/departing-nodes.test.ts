import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { OWNER_ANNOTATION } from "../../../provider/decide/host/names";
import { exemptDeparting } from "../../../provider/decide/removal/departing-nodes";
import type { NodeKind } from "../../../provider/model/inputs";
import type { DeclaredNode, RemovalContext } from "../../../provider/model/program/manifest";
import { address, cluster, etcdMember, member, memberId, node } from "../build";

const owner = (name: string, stack = "prod"): string => `organization/project/${stack}/${name}`;
const broken = (name: string, stack?: string) =>
    node(name, { ready: false, annotations: { [OWNER_ANNOTATION]: owner(name, stack) } });
const declare = (name: string, more: Partial<DeclaredNode> = {}): DeclaredNode => ({
    ...{ owner: owner(name), kind: "worker", progress: "declared" },
    ...more,
});

const facts = cluster({
    members: [member("c1"), member("c2"), member("c3", { health: "unhealthy" })],
    etcdMembers: ["c1", "c2", "c3"].map((name) => etcdMember(name)),
    nodes: [node("c1"), node("c2"), broken("c3"), broken("w1"), broken("w2", "other")],
});

function exempt(departures: Partial<RemovalContext>, kind: NodeKind = "worker") {
    const all = { inFlightNodeNames: [], declaredNodes: [], removeUnreachableHosts: [], ...departures };
    return exemptDeparting({ nodeNames: [], memberIds: [] }, { kind, owner: owner("w9") }, all, facts);
}

describe("broken nodes that a run removes", () => {
    it("are exempt if this stack owns them and the program no longer declares them", () => {
        assert.deepEqual(exempt({ declaredNodes: [declare("w9")] }), {
            nodeNames: ["w1", "c3"],
            memberIds: [memberId("c3")],
        });
    });

    it("still block a controller if they are etcd members", () => {
        assert.deepEqual(exempt({ declaredNodes: [declare("w9")] }, "controller"), {
            nodeNames: ["w1"],
            memberIds: [],
        });
    });

    it("include a declared worker whose host is another machine now", () => {
        const onMachine = (machineId: string) =>
            exempt({ declaredNodes: [declare("w1", { machineId })] }, "controller");
        assert.deepEqual(onMachine("machine-new").nodeNames, ["w1"]);
        assert.deepEqual(onMachine("machine-w1").nodeNames, []);
    });

    it("are not inferred if the provider has not seen the program", () => {
        assert.deepEqual(exempt({}).nodeNames, []);
    });

    it("do not include a node that is declared under its name, an alias or its address", () => {
        for (const w1 of [
            declare("w1"),
            declare("x", { formerOwner: owner("w1") }),
            declare("x", { host: address("w1") }),
        ])
            assert.deepEqual(exempt({ declaredNodes: [w1, declare("c3", { kind: "controller" })] }).nodeNames, []);
    });

    it("include a host in PULUMI_MKE_REMOVE_UNREACHABLE whose resource has a new address", () => {
        const declaredNodes = [declare("w1", { host: address("w3") }), declare("c3", { kind: "controller" })];
        assert.deepEqual(exempt({ declaredNodes, removeUnreachableHosts: [address("w1"), address("w2")] }).nodeNames, [
            "w1",
        ]);
    });
});
