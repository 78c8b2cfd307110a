import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { HEALTH_CHECK } from "../../../provider/model/checks/health";
import { checkTraffic } from "../../../provider/stages/health/traffic";
import { cluster, node } from "../../decide/build";
import { buildOperation } from "../../world/support/fake-operation";

describe("the traffic check", () => {
    for (const [ready, status] of [
        [true, "failing"],
        [false, undefined],
    ] as const) {
        it(`lists no Nodes, and ${ready ? "believes a Ready witness" : "ignores a witness that has gone down"}`, async () => {
            const { operation } = buildOperation({ cluster: cluster({ nodes: [node("c1"), node("c3")] }) });
            Object.assign(operation.cluster.helperController, { probePort: async () => "blocked" });
            Object.assign(operation.cluster.kube, {
                nodes: () => assert.fail("all Nodes were listed"),
                node: async (name: string) => node(name, { ready }),
            });
            const health = await checkTraffic({ ...operation, target: undefined }, "10.244.3.2");
            assert.equal(health[HEALTH_CHECK.inbound]?.status, status);
        });
    }
});
