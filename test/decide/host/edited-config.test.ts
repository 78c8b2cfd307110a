import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { parseK0sYaml } from "../../../provider/adapters/k0s/yaml";
import { findPendingFixedEdits, wasLoadedFromFile } from "../../../provider/decide/host/edited-config";
import { root } from "../../world/support/root";

const running = {
    spec: {
        api: { address: "10.0.0.2", port: 6443 },
        storage: { etcd: { peerAddress: "10.0.0.2" } },
        network: { podCIDR: "10.244.0.0/16", dualStack: { enabled: false } },
        telemetry: { enabled: false },
    },
};
const find = (spec: object, declared = {}, args: string[] = []) =>
    findPendingFixedEdits({ file: { spec }, running, declared }, args);
const OTHER_PODS = { network: { podCIDR: "10.99.0.0/16" } };

describe("the edits of k0s.yaml that a restart would apply", () => {
    it("include the addresses of another controller, and a fixed setting", () => {
        const copied = { api: { address: "10.0.0.1" }, storage: { etcd: { peerAddress: "10.0.0.1" } } };
        assert.deepEqual(find(copied), ["spec.api.address", "spec.storage.etcd.peerAddress"]);
        assert.deepEqual(find(OTHER_PODS), ["spec.network.podCIDR"]);
    });

    it("exclude equal, empty and omitted values, and settings that may change", () => {
        assert.deepEqual(find(running.spec), []);
        assert.deepEqual(find({ api: { address: "" }, network: { dualStack: {} }, telemetry: { enabled: true } }), []);
    });

    it("exclude a declared field, and one that the ClusterConfig object overrides", () => {
        assert.deepEqual(find(OTHER_PODS, running), []);
        const provider = { network: { provider: "calico" } };
        const configs = {
            file: { spec: provider },
            running: { spec: { network: { provider: "kuberouter" } } },
            declared: {},
        };
        assert.deepEqual(findPendingFixedEdits(configs, []), ["spec.network.provider"]);
        assert.deepEqual(findPendingFixedEdits(configs, ["--enable-dynamic-config=true"]), []);
    });
});

describe("a running configuration", () => {
    it("comes from a file only if it has more than k0s's defaults", () => {
        const defaults = readFileSync(join(root, "test/world/fixtures/shapes/03-config-create-output.yaml"), "utf8");
        const empty = { spec: { api: { extraArgs: {}, rawArgs: [] }, workerProfiles: null } };
        const configs = [
            parseK0sYaml(defaults.replace(/^ *service-node-port-range:.*$/m, "")),
            running,
            empty,
            { spec: OTHER_PODS },
            { spec: { api: { extraArgs: { v: "2" } } } },
        ];
        assert.deepEqual(configs.map(wasLoadedFromFile), [false, false, false, true, true]);
    });
});
