import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseRouterConfig } from "../../../provider/adapters/k0s/router-config";
import { findStaleNetwork } from "../../../provider/decide/host/pod-network";

describe("comparing a host's pod network with its Node", () => {
    const node = { name: "w1", annotations: {}, podCidrs: ["10.244.1.0/24", "fd00::800/117"] };

    it("accepts both families in any spelling, and a further address on the bridge", () => {
        const ranges = ["10.244.1.0/24", "FD00:0::800/117"];
        const gateways = ["10.244.1.1/24", "192.0.2.1/32", "fd00::801/117"];
        assert.equal(findStaleNetwork({ ranges, gateways }, node), undefined);
    });

    it("finds an old range beside the new one, and a bridge that an interrupted repair left", () => {
        assert.deepEqual(findStaleNetwork({ ranges: ["fd00::/117", "fd00::800/117"], gateways: [] }, node), {
            ranges: ["fd00::/117"],
            gateways: [],
        });
        assert.deepEqual(findStaleNetwork({ ranges: ["10.244.1.0/24"], gateways: ["10.244.0.1/24"] }, node), {
            ranges: [],
            gateways: ["10.244.0.1/24"],
        });
    });

    it("follows kube-router's annotation, and ignores a family that the Node lacks", () => {
        const annotated = { ...node, annotations: { "kube-router.io/pod-cidrs": "10.9.0.0/24" } };
        assert.equal(findStaleNetwork({ ranges: ["10.9.0.0/24", "fd01::/64"], gateways: [] }, annotated), undefined);
    });
});

describe("kube-router's CNI configuration", () => {
    const config = (ipam: object): object => ({
        name: "mynet",
        plugins: [{ type: "bridge", mtu: 1400, ipam: { type: "host-local", ...ipam } }, { type: "portmap" }],
    });

    it("keeps everything but the replaced ranges", () => {
        const before = config({ subnet: "10.244.0.0/24", ranges: [[{ subnet: "fd00::/117" }]] });
        const text = parseRouterConfig(JSON.stringify(before))?.replaceRanges(["10.244.0.0/24"], ["10.244.1.0/24"]);
        assert.deepEqual(
            JSON.parse(text ?? ""),
            config({ ranges: [[{ subnet: "fd00::/117" }], [{ subnet: "10.244.1.0/24" }]] }),
        );
    });

    it("rejects a partial file, and a name that is a path", () => {
        assert.equal(parseRouterConfig('{"name":"my'), undefined);
        assert.equal(parseRouterConfig(JSON.stringify({ ...config({}), name: "../x" })), undefined);
    });
});
