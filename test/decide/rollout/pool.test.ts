import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { CORDON_ANNOTATION, POOL_ANNOTATION } from "../../../provider/decide/host/names";
import { unavailablePoolNodes, unavailableLimitFor } from "../../../provider/decide/rollout/pool";
import type { NodeObject } from "../../../provider/model/cluster";
import { node } from "../build";

/** A worker of the pool `web`. */
function member(name: string, { annotations = {}, ...change }: Partial<NodeObject> = {}): NodeObject {
    return node(name, { ...change, annotations: { [POOL_ANNOTATION]: "web", ...annotations } });
}

const CORDONED = { unschedulable: true, annotations: { [CORDON_ANNOTATION]: "operation-1" } };

describe("a pool of workers", () => {
    it("counts its own Nodes as unavailable if they are NotReady or cordoned by pulumi-mke", () => {
        const nodes = [
            member("w1"),
            member("w2", { ready: false }),
            member("w3", CORDONED),
            member("w4", { unschedulable: true }),
            node("w5", { ready: false }),
            node("w6", { ready: false, annotations: { [POOL_ANNOTATION]: "db" } }),
        ];
        assert.deepEqual(unavailablePoolNodes("web", nodes), ["w2", "w3"]);
    });

    it("does not limit a node that is already unavailable", () => {
        const nodes = [member("w1"), member("w2", { ready: false }), member("w3", CORDONED)];
        const most = (name: string): number => unavailableLimitFor({ name: "web", maxUnavailable: 1 }, name, nodes);
        assert.deepEqual(["w1", "w2", "w3", "gone"].map(most), [1, Infinity, Infinity, Infinity]);
    });

    for (const [size, part, most] of [
        [8, "25%", 2],
        [7, "25%", 1],
        [3, "25%", 1],
        [3, "100%", 3],
        [10, "29%", 2],
    ] as const) {
        it(`of ${size} allows ${most} unavailable with ${part}`, () => {
            // The first one is not marked yet.
            const nodes = Array.from({ length: size }, (_, i) => (i === 0 ? node("w0") : member(`w${i}`)));
            assert.equal(
                unavailableLimitFor({ name: "web", maxUnavailable: part }, "w0", [...nodes, node("other")]),
                most,
            );
        });
    }
});
