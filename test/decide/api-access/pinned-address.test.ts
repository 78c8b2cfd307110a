import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { settingsWithAddress } from "../../../provider/decide/api-access/pinned-address";

describe("the settings that name a controller's address", () => {
    const withValues = (values: string): unknown => ({
        spec: { extensions: { helm: { charts: [{ name: "cilium", values }] } } },
    });

    it("are reported by path and key, without their values", () => {
        const config = withValues("token: secret\nk8sServiceHost: 10.0.0.1\nurl: https://u:secret@[fd00:0::1]:6443\n");
        assert.deepEqual(settingsWithAddress(["10.0.0.1", "fd00::1"], config), [
            "spec.extensions.helm.charts[cilium].values (k8sServiceHost)",
            "spec.extensions.helm.charts[cilium].values (url)",
        ]);
    });

    it("do not include longer addresses, comments, or the controllers' own settings", () => {
        assert.deepEqual(
            settingsWithAddress(["10.0.0.1"], withValues("a: 10.0.0.10\nb: 110.0.0.1\n# c: 10.0.0.1")),
            [],
        );
        const own = {
            api: { address: "10.0.0.1", sans: ["10.0.0.1"] },
            storage: { etcd: { peerAddress: "10.0.0.1" } },
        };
        assert.deepEqual(settingsWithAddress(["10.0.0.1"], { spec: own }), []);
    });
});
