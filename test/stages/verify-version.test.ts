import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Upgrade } from "../../provider/decide/upgrade/plan-upgrade";
import { verifyVersion } from "../../provider/stages/upgrade/progress";
import { cluster, node, workerHost } from "../decide/build";
import { buildOperation } from "../world/support/fake-operation";
import { withTimeouts } from "../world/support/stage-outcome";

describe("verifying the version after an upgrade", () => {
    const to = "v1.36.4+k0s.1";
    const upgrade: Upgrade = {
        ...{ kind: "upgrade", from: "v1.36.3+k0s.0", to, binary: "/usr/local/bin/k0s" },
        ...{ restart: true, drain: false, isFirstController: false, blockers: [] },
    };
    const verify = (kubeletVersion: string): Promise<void> => {
        const host = workerHost("w1");
        assert.equal(host.status.state, "responding");
        const hostFacts = { ...host, status: { ...host.status, version: to } };
        const nodes = [node("w1", { kubeletVersion })];
        return verifyVersion(
            withTimeouts(buildOperation({ name: "w1", hostFacts, cluster: cluster({ nodes }) }).operation, 0),
            upgrade,
        );
    };

    it("accepts the kubelet's patch version with any build suffix", async () => {
        await verify("v1.36.4+k0s");
        await verify("v1.36.4");
    });

    it("rejects the kubelet of the previous patch release", async () => {
        await assert.rejects(verify("v1.36.3+k0s"), /the Node reports kubelet v1\.36\.3\+k0s/);
    });
});
