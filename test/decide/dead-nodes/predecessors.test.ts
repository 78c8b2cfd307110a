import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    findProtectingOption,
    findDownPredecessors,
    type ReplacementContext,
} from "../../../provider/decide/dead-nodes/predecessors";
import { statusOf } from "../../../provider/decide/dead-nodes/dead-nodes";
import { RESOURCE_ANNOTATION } from "../../../provider/decide/identity/recorded-nodes";
import type { ClusterFacts } from "../../../provider/model/cluster";
import { type ListedHost, removeUnreachableCommand } from "../../../provider/model/program/intent";

const PREFIX = "org/project/prod/mke:index:ControlPlane::cp-";
const DEAD = "10.0.0.3";
const NOW = 1_000_000;
const RECORD = { owner: `${PREFIX}c`, host: "c3.example.com", memberId: "3", lifecycle: { component: PREFIX } };

/** One unhealthy controller. `owner`: on its Node; without one it has no Node. */
function cluster({
    owner,
    record,
    health = "unhealthy",
}: {
    owner?: string;
    record?: object;
    health?: string;
}): ClusterFacts {
    const annotations = record === undefined ? {} : { [RESOURCE_ANNOTATION]: JSON.stringify(record) };
    const labels = { "node.k0sproject.io/role": "control-plane" };
    const node = { name: "c3", addresses: [DEAD], labels, machineId: "m3", annotations: { "pulumi-mke/owner": owner } };
    return {
        members: [{ id: 3n, name: "c3", peerHosts: [DEAD], health }],
        etcdMembers: [{ name: "c3", memberId: 3n, peerAddress: DEAD, annotations }],
        nodes: owner === undefined ? [] : [node],
        heartbeats: {},
        now: NOW,
    } as unknown as ClusterFacts;
}

function succession(others: readonly ListedHost[] = [], more: Partial<ReplacementContext> = {}): ReplacementContext {
    return {
        ...{ kind: "controller", owner: `${PREFIX}d`, lifecycle: { component: PREFIX }, mayRemoveUnreachable: true },
        component: { prefix: PREFIX, hosts: [{ key: "d", host: "10.0.0.4" }, ...others], mayRemoveUnreachable: true },
        ...{ replaced: [], keptAddresses: [], removeUnreachableHosts: [], records: [] },
        ...more,
    };
}

describe("the predecessors of a joining controller", () => {
    const recorded = cluster({ record: RECORD });
    const marked = cluster({ owner: `${PREFIX}c` });
    const moved = { key: "c", host: "10.0.0.5" };
    const cases: readonly (readonly [boolean, string, ClusterFacts, ReplacementContext])[] = [
        [true, "a recorded child that the host list has dropped", recorded, succession()],
        [true, "a recorded child whose key has a new address", recorded, succession([moved])],
        [true, "a dropped child that only its Node's owner identifies", marked, succession()],
        [
            true,
            "an unmarked controller without a Node that the user names",
            cluster({}),
            succession([], { removeUnreachableHosts: [DEAD] }),
        ],
        [false, "an unmarked controller that the user does not name", cluster({}), succession()],
        [false, "a healthy controller", cluster({ record: RECORD, health: "healthy" }), succession()],
        [false, "a child that is listed under another key", recorded, succession([{ key: "x", host: RECORD.host }])],
        [false, "any child while an address is unknown", recorded, succession([{ key: "x" }])],
        [false, "a sibling with options of its own", recorded, succession([{ ...moved, hasOverrides: true }])],
        [false, "an unrecorded sibling that may be listed by another address", marked, succession([moved])],
        [false, "a node whose name also fits another component", cluster({ owner: `${PREFIX}dr-c` }), succession()],
        [
            false,
            "a member with the record of an earlier one",
            cluster({ record: { ...RECORD, memberId: "2" } }),
            succession(),
        ],
        [
            false,
            "a named node of another stack",
            cluster({ owner: "org/project/dev/c" }),
            succession([], { removeUnreachableHosts: [DEAD] }),
        ],
        [
            false,
            "a named node that the program keeps",
            marked,
            succession([], { removeUnreachableHosts: [DEAD], keptAddresses: [DEAD] }),
        ],
    ];
    for (const [isPredecessor, title, facts, asked] of cases) {
        it(`${isPredecessor ? "include" : "exclude"} ${title}`, () => {
            assert.deepEqual(
                findDownPredecessors(asked, facts).map(({ node }) => node.memberId),
                isPredecessor ? ["3"] : [],
            );
        });
    }

    it("inherit the successor's protection if their own options were never recorded", () => {
        const found = findDownPredecessors(succession([], { lifecycle: { component: PREFIX, protect: true } }), marked);
        assert.deepEqual(
            found.map(({ node }) => findProtectingOption(node)),
            ["protect"],
        );
    });

    it("are dead only after a minute without a heartbeat, also without a kubelet", () => {
        const after = (age: number): string =>
            statusOf({ memberId: "3" }, { ...recorded, heartbeats: { "k0s-ctrl-c3": NOW - age } }).livenessState;
        assert.deepEqual([after(59_000), after(60_000)], ["undecided", "dead"]);
    });

    it("are quoted in the printed command", () => {
        assert.equal(removeUnreachableCommand(["a", "b'; c"]), "PULUMI_MKE_REMOVE_UNREACHABLE='a,b'\\''; c' pulumi up");
    });
});
