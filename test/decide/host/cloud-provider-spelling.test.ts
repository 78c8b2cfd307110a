import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { cloudProviderFlags } from "../../../provider/decide/host/cloud-provider";

describe("the helper's cloud provider flag", () => {
    it("is read as k0s reads it", () => {
        const flag = "--enable-cloud-provider";
        const inherited = (...helperArgs: string[]) =>
            cloudProviderFlags({ isEnabledInMke: false, helperArgs, role: "worker", installFlags: [] });
        assert.deepEqual(inherited(`${flag}=1`), [flag]);
        assert.deepEqual(inherited(flag, `${flag}=false`), []);
    });
});
