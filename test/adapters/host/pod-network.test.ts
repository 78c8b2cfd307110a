import assert from "node:assert/strict";
import { it } from "mocha";
import { describeHosts, inNamespace } from "../../world/support/namespace";

describeHosts("releasing a host's pod addresses", () => {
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
        const { seen } = inNamespace("release-pod-addresses", values, setup, "cat /run/calls");
        assert.deepEqual(seen, ["addr del 10.244.1.1/24 dev kube-bridge"]);
    });
});
