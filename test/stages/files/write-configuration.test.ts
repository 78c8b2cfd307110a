import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parse } from "yaml";
import { writeConfiguration } from "../../../provider/stages/files/write-configuration";
import { buildOperation } from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

const PATH = "/etc/k0s/k0s.yaml";
const helperConfig = {
    spec: {
        api: { address: "10.0.0.1", sans: ["k8s.example.com"] },
        storage: { etcd: { peerAddress: "10.0.0.1" } },
    },
};

describe("a controller's configuration", () => {
    it("merges the helper's, the joiner's addresses and k0sConfig, and is readable only by root", async () => {
        const k0sConfig = { spec: { telemetry: { enabled: false } } };
        const world = buildOperation({ config: helperConfig, inputs: { k0sConfig } });
        const { calls, files } = world;
        assert.equal(await stageOutcome(world, writeConfiguration), PATH);
        assert.deepEqual(calls, [`c3 writeFile ${PATH} 600`]);
        const { spec } = parse(files.get(PATH) ?? "") as { spec: Record<string, unknown> };
        assert.deepEqual(spec["api"], { ...helperConfig.spec.api, address: "10.0.0.3" });
        assert.deepEqual(spec["storage"], { type: "etcd", etcd: { peerAddress: "10.0.0.3" } });
        assert.deepEqual(spec["telemetry"], { enabled: false });
    });
});
