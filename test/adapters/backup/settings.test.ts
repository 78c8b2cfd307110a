import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { restoredSettings } from "../../../provider/adapters/backup/settings";
import { completeInputs } from "../../../provider/inputs/check";

describe("the settings of a restored cluster", () => {
    const inputs = completeInputs("controller", { host: "10.0.0.9", cluster: { controllers: [] } });
    const nodeLocal = (enabled: boolean): object => ({ spec: { network: { nodeLocalLoadBalancing: { enabled } } } });

    it("take node-local load balancing from the ClusterConfig object only under dynamic configuration", () => {
        const archive = { config: nodeLocal(false), dynamicConfig: nodeLocal(true) };
        const accessWith = (...flags: string[]): string => restoredSettings({ ...archive, flags }, inputs).apiAccess;
        assert.equal(accessWith(), "controllers");
        assert.equal(accessWith("--enable-dynamic-config"), "node-local");
        assert.equal(accessWith("--enable-dynamic-config=true"), "node-local");
    });
});
