import assert from "node:assert/strict";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

describeWithBothToolsets("releasing a host's pod addresses", () => {
    it("removes the given addresses from the bridge, also if one is gone already", () => {
        const setup = `cat >/run/fake/ip <<'END OF IP'
#!/bin/sh
case $* in
'-o addr show dev kube-bridge') echo '4: kube-bridge    inet 10.244.1.1/24 brd 10.244.1.255 scope global kube-bridge' ;;
*) echo "$*" >>/run/calls ;;
esac
END OF IP
chmod +x /run/fake/ip`;
        const values = { ALLOCATIONS: "/run/none", BRIDGE: "kube-bridge", GATEWAYS: "10.244.1.1/24\nfd00::1/117" };
        const { seen } = runInNamespace("release-pod-addresses", values, setup, "cat /run/calls");
        assert.deepEqual(seen, ["addr del 10.244.1.1/24 dev kube-bridge"]);
    });
});

describeWithBothToolsets("probing a host's pod routes", () => {
    for (const [file, isReported] of [
        ["10-kuberouter.conflist", true],
        ["", true],
        ["10-calico.conflist", false],
    ] as const) {
        it(`${isReported ? "reports" : "ignores"} them with ${file || "no CNI configuration"}`, () => {
            const setup = `cat >/run/fake/ip <<'END OF IP'
#!/bin/sh
[ "$*" != '-4 route show proto 17' ] || echo '10.244.3.0/24 via 10.77.0.16 dev eth0'
END OF IP
chmod +x /run/fake/ip
mkdir -p /etc/cni/net.d
${file && `echo {} >/etc/cni/net.d/${file}`}`;
            const values = { DATA_DIR: "/var/lib/k0s", K0S: "/run/none", KUBELET_ROOT_DIR: "", MARKER: "/run/none" };
            const { stdout, exitCode, stderr } = runInNamespace("probe", values, setup, "");
            assert.equal(exitCode, 0, stderr);
            assert.equal(stdout.includes("router-route\t10.244.3.0/24\n"), isReported);
        });
    }
});
