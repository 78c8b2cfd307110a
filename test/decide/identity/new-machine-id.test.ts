import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { checkHostOwnership } from "../../../provider/decide/identity/identity";
import { recognizeMachine } from "../../../provider/decide/identity/new-machine-id";
import { type ClusterFacts, memberIdToHex } from "../../../provider/model/cluster";
import type { HostFacts } from "../../../provider/model/host";
import type { KnownNode } from "../../../provider/model/outputs";
import { address, blankHost, cluster, controllerHost, marker, member, memberId, node, record, TOKEN } from "../build";

const ORIGINAL = controllerHost("c3", { hostKey: "SHA256:c3" });
const HOST = { ...ORIGINAL, machineId: "new", bootId: "boot" };
const CLUSTER = cluster({ members: [member("c1"), member("c3")], nodes: [node("c3", { bootId: "boot" })] });
const STATE = {
    nodeName: "c3",
    token: TOKEN,
    machineId: ORIGINAL.machineId,
    hostKey: "SHA256:c3",
    peerAddress: address("c3"),
    memberId: memberIdToHex(memberId("c3")),
};

interface Changes {
    readonly host?: Partial<HostFacts>;
    readonly state?: KnownNode;
    readonly cluster?: Partial<ClusterFacts>;
}

function isOwned(changes: Changes): boolean {
    const state = { ...STATE, ...changes.state };
    const host = recognizeMachine({ ...HOST, ...changes.host }, state, { ...CLUSTER, ...changes.cluster });
    return checkHostOwnership(host, state, CLUSTER.helperController).isOwned;
}

const OTHER_DATABASE = { memberId: memberId("c1"), clusterId: CLUSTER.helperController.etcdClusterId };
const OTHER_MACHINES: Readonly<Record<string, Changes>> = {
    "a blank machine at the reused address": { host: blankHost("c3", { machineId: "new", marker: undefined }) },
    "a clone with another private address": { host: { addresses: [address("c9")] } },
    "a clone in another network with the same private address": { host: { bootId: "other" } },
    "a disk image with a new host key": { host: { hostKey: "SHA256:other" } },
    "any host, if the state has no host key": { state: { hostKey: undefined } },
    "a node of another cluster": { host: { marker: marker("c3", "controller", { clusterId: "other" }) } },
    "a later member at the reused address": { state: { memberId: "1234" } },
    "a host with another member's database": { host: { data: { ...HOST.data, etcdIds: OTHER_DATABASE } } },
    "a disk image whose member is unhealthy": { cluster: { members: [member("c3", { health: "unhealthy" })] } },
    "a disk image that was taken during a removal": {
        host: { marker: marker("c3", "controller", { operation: record("remove") }) },
        cluster: { members: [member("c1")] },
    },
};

describe("a host with another machine ID than the state", () => {
    it("is the node's machine if its host key, marker, member and Node match", () => {
        assert.equal(isOwned({}), true);
    });

    for (const [title, changes] of Object.entries(OTHER_MACHINES))
        it(`is not the node's machine in the case of ${title}`, () => assert.equal(isOwned(changes), false));
});
