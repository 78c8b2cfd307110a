import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { OWNER_ANNOTATION } from "../../../provider/decide/host/names";
import { findUnjoinedNodes } from "../../../provider/decide/join/joined-nodes";
import { RESOURCE_ANNOTATION } from "../../../provider/decide/identity/recorded-nodes";
import { memberIdToHex } from "../../../provider/model/cluster";
import type { DeclaredNode } from "../../../provider/model/program/manifest";
import { address, cluster, CLUSTER_ID, etcdMember, member, memberId, node } from "../build";

const owner = (name: string) => `org/project/dev/${name}`;
const idOf = (name: string) => memberIdToHex(memberId(name));
const declare = (name: string, more: Partial<DeclaredNode> = {}): DeclaredNode => ({
    ...{ owner: owner(name), kind: name.startsWith("w") ? "worker" : "controller", progress: "declared" },
    ...more,
});

function recorded(name: string, resource = name) {
    const text = JSON.stringify({
        owner: owner(resource),
        host: address(name),
        memberId: idOf(name),
        lifecycle: { component: "cp-" },
    });
    return etcdMember(name, { annotations: { [RESOURCE_ANNOTATION]: text } });
}

describe("declared nodes that the engine has not checked", () => {
    const facts = cluster({
        members: [member("c1"), member("c2"), member("c3", { learner: true })],
        etcdMembers: [recorded("c1")],
        nodes: [node("w1", { annotations: { [OWNER_ANNOTATION]: owner("w1") } })],
    });
    const here = declare("c1", { links: ["cp-"] });

    for (const [title, first, others, isMissing] of [
        ["a worker whose Node names it", declare("w1"), [], false],
        ["a renamed worker at its Node's address", declare("w9", { host: address("w1") }), [], false],
        ["a worker without a Node", declare("w2"), [], true],
        [
            "a checked worker whose join failed, although it has a Node",
            declare("w1", { progress: "pending" }),
            [],
            true,
        ],
        ["a controller that etcd lists without a record", declare("c2", { host: address("c2") }), [], false],
        ["a learner", declare("c3", { host: address("c3") }), [], true],
        ["a controller that has moved to a blank host", declare("c1", { host: address("c4") }), [], true],
        ["a worker of this control plane", declare("w2", { links: ["cp-"] }), [here], true],
        ["a worker that lists one of its controllers", declare("w2", { links: [address("c2")] }), [here], true],
        ["a worker of a second cluster", declare("w2", { links: ["other-"] }), [here], false],
        ["a worker of the cluster that replaces this one", declare("w2", { links: ["other-"] }), [], true],
        [
            "a worker of a replacing cluster that is running",
            declare("w2", { links: ["other-"] }),
            [declare("c9", { links: ["other-"], clusterId: "green", progress: "joined" })],
            false,
        ],
    ] as const) {
        it(`${isMissing ? "hold back" : "allow"} a removal: ${title}`, () => {
            const surroundings = {
                cluster: facts,
                clusterId: CLUSTER_ID,
                controllers: [],
                declared: [first, ...others],
            };
            assert.deepEqual(findUnjoinedNodes(first.kind, surroundings), isMissing ? [first] : []);
        });
    }
});
