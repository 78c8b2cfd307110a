import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseNode } from "../../../provider/adapters/kube/parse";
import { BALANCER_EXCLUSION_LABEL } from "../../../provider/decide/host/names";
import { findAwaitedTargets } from "../../../provider/decide/workloads/service-balancers";
import type { NodeObject } from "../../../provider/model/cluster";

const now = 3_600_000;
const EXCLUDED = { labels: { [BALANCER_EXCLUSION_LABEL]: "true" } };

function worker(name: string, change: Partial<NodeObject> = {}): NodeObject {
    return { ...parseNode({ metadata: { name, uid: name, resourceVersion: "1" } }), ready: true, ...change };
}

describe("the workers that the last target of a Service's balancer waits for", () => {
    for (const [title, old, successor, awaited] of [
        ["include a new one", {}, { readySince: now - 179_000 }, ["w2"]],
        ["include one that is briefly NotReady", {}, { ready: false, readySince: now - 1000 }, ["w2"]],
        ["are none after three minutes", {}, { readySince: now - 180_000 }, []],
        ["exclude one that balancers ignore", {}, { ...EXCLUDED, readySince: now }, []],
        ["are none if balancers ignore the old worker", EXCLUDED, { readySince: now }, []],
    ] as const)
        it(title, () => {
            const cluster = { nodes: [worker("w1", old), worker("w2", successor)], members: [], controlNodes: [], now };
            const found = findAwaitedTargets({ ...cluster, nodeName: "w1", remainingNames: ["w2"], drainingNames: [] });
            assert.deepEqual(
                found.map(({ name }) => name),
                awaited,
            );
        });
});
