import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { readSnapshot } from "../../provider/adapters/backup/snapshot";
import { configPathOf } from "../../provider/adapters/k0s/paths";
import { parseAdminConf } from "../../provider/adapters/kube/credentials";
import { effectiveArg } from "../../provider/model/settings/raw-args";
import { etcdSnapshot } from "../world/support/etcd-snapshot";

describe("parsers of URLs and arguments", () => {
    it("find a kubeconfig's server on port 443", () => {
        const kubeconfig = JSON.stringify({
            clusters: [{ cluster: { server: "https://[fd00::1]:443", "certificate-authority-data": "eA==" } }],
            users: [{ user: { "client-certificate-data": "eA==", "client-key-data": "eA==" } }],
        });
        assert.deepEqual(parseAdminConf(kubeconfig)?.server, { host: "fd00::1", port: 443 });
    });

    it("read a backup whose peer URL has an IPv6 zone", () => {
        const members = [{ id: 0xabn, name: "c1", peerAddress: "fe80::1%25eth0" }];
        assert.equal(readSnapshot(etcdSnapshot({ clusterId: "uid", members })).members[0]?.address, "fe80::1");
    });

    it("take the last value of a component's repeated argument", () => {
        const etcd = { extraArgs: { "data-dir": "/a" }, rawArgs: ["--data-dir=/c", "--data-dir=/b"] };
        assert.equal(effectiveArg(etcd, "data-dir"), "/b");
    });

    it("accept -c for --config", () => {
        assert.equal(configPathOf(["controller", "-c", "/opt/k0s.yaml"]), "/opt/k0s.yaml");
        assert.equal(configPathOf(["controller"]), "/etc/k0s/k0s.yaml");
    });
});
