import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    risksLeakingCredentials,
    planUpgradePreparation,
    shouldCopyBinaryEarly,
} from "../../../provider/decide/join/early-copy";
import { isUnclaimed } from "../../../provider/decide/identity/unclaimed-host";
import { completeInputs } from "../../../provider/inputs/check";
import { BINARY, blankHost, marker, workerHost } from "../build";

const TARGET = "v1.36.4+k0s.0";
const OWN = marker("w1", "worker");
const inputs = (more = {}) =>
    completeInputs("worker", {
        owner: OWN.owner,
        upgrade: "in-place",
        k0s: { version: TARGET },
        connection: {},
        ...more,
    });

describe("preparing the host of a dependent node", () => {
    it("stages an upgrade only on this resource's own node, with the opt-in", () => {
        const target = (marked = {}, more = {}) =>
            planUpgradePreparation(workerHost("w1", { marker: { ...OWN, ...marked } }), inputs(more), OWN.clusterId);
        assert.deepEqual(target(), { change: { from: BINARY.version, to: TARGET, binary: BINARY.path } });
        for (const marked of [
            { owner: "a/b/c/d" },
            { clusterId: "other" },
            { machineId: "clone" },
            { operation: { kind: "remove" } },
        ])
            assert.deepEqual(Object.keys(target(marked) ?? {}), ["skipped"], JSON.stringify(marked));
        for (const more of [{ upgrade: "never" }, { k0s: { version: BINARY.version } }])
            assert.equal(target({}, more), undefined, JSON.stringify(more));
    });

    it("copies k0s only to a blank host", () => {
        const hosts = [blankHost("w1"), workerHost("w1"), blankHost("w1", { marker: OWN })];
        assert.deepEqual(hosts.map(isUnclaimed), [true, false, false]);
    });

    it("copies nothing ahead of a hook or of a certain refusal", () => {
        const wants = (more = {}) => shouldCopyBinaryEarly(blankHost("w1"), inputs(more), TARGET);
        assert.equal(wants(), true);
        for (const more of [
            { hooks: { beforeAdd: ["true"] } },
            { adopt: "required" },
            { k0s: { version: BINARY.version } },
            { preflight: { minDiskMiB: 1e9 } },
        ])
            assert.equal(wants(more), false, JSON.stringify(more));
    });

    it("sends no secret to a host whose key it cannot verify", () => {
        const secrets = [
            { connection: { password: "p" } },
            { connection: { sudoPassword: "p" } },
            { connection: {}, k0s: { downloadUrl: "https://example.com/k0s?signature=s" } },
            { connection: {}, environment: { HTTPS_PROXY: "user:p@proxy.example:3128" } },
        ];
        for (const more of secrets) {
            assert.equal(risksLeakingCredentials(inputs(more)), true);
            assert.equal(
                risksLeakingCredentials(inputs({ ...more, connection: { ...more.connection, hostKey: "any" } })),
                false,
            );
        }
        assert.equal(risksLeakingCredentials(inputs()), false);
    });
});
