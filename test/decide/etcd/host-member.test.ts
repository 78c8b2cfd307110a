import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findEtcdPeerAddress, findHostMember } from "../../../provider/decide/etcd/host-member";
import type { HostFacts } from "../../../provider/model/host";
import { address, blankHost, BRIDGE, cluster, controllerHost, member, memberId } from "../build";

const PUBLIC = "203.0.113.3";
const own = [PUBLIC, address("c3"), BRIDGE];

/** A controller that the program names by its public address. `id`: what its database says; undefined: nothing. */
function machine(id: bigint | undefined, addresses: readonly string[] = own, clusterId = 0xabcn): HostFacts {
    const host = controllerHost("c3", { address: PUBLIC, addresses });
    return id === undefined ? host : { ...host, data: { ...host.data, etcdIds: { memberId: id, clusterId } } };
}

describe("a machine's etcd member", () => {
    const [c1, c2, c3] = [member("c1"), member("c2"), member("c3")];
    const cases: readonly (readonly [what: string, host: HostFacts, others: typeof c1, at: string | undefined])[] = [
        ["has its private address, whatever `host` is", machine(c3.id), c2, address("c3")],
        ["is told from one at a bridge", machine(c3.id), { ...c2, peerHosts: [BRIDGE] }, address("c3")],
        ["is told from one whose address moved here", machine(c3.id, [address("c2"), ...own]), c2, address("c3")],
        ["is not one whose disk was copied", machine(c2.id), c2, undefined],
        ["is not one of another cluster", machine(c3.id, own, 7n), c2, undefined],
        ["is the one of its name where its database does not say", machine(undefined), c2, address("c3")],
        ["is not guessed among two", machine(undefined, [address("c2"), ...own]), c2, undefined],
        ["is not one of another name", { ...machine(undefined), hostName: "c9" }, c2, undefined],
        ["is none on a blank machine", blankHost("c3", { addresses: own }), c2, undefined],
    ];
    for (const [what, host, other, expected] of cases) {
        it(what, () => assert.equal(findEtcdPeerAddress(host, cluster({ members: [c1, other, c3] })), expected));
    }

    it("is never another machine's member with the same address", () => {
        const members = [c1, member("c2", { peerHosts: [PUBLIC] }), c3];
        assert.equal(findHostMember(machine(c3.id), cluster({ members }), PUBLIC)?.id, memberId("c3"));
        assert.equal(findHostMember(machine(0xf09n), cluster({ members }), PUBLIC), undefined);
    });
});
