import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planLoneRollback } from "../../../provider/decide/upgrade/plan-rollback";
import { completeInputs } from "../../../provider/inputs/check";
import type { HostFacts, UpgradeOrigin } from "../../../provider/model/host";
import { BINARY, controllerHost, marker, record, stopped } from "../build";

const PATCH = "v1.36.2+k0s.0";
const MINOR = "v1.35.4+k0s.0";
const CHECKSUMS = { "/var/lib/k0s/bin/etcd": "e7cd" };

const upgradedFrom = (origin: UpgradeOrigin): HostFacts =>
    controllerHost("c1", { marker: marker("c1", "controller", { operation: record("upgrade", { origin }) }) });
const plan = (host: HostFacts, version: string) =>
    planLoneRollback(host, completeInputs("controller", { k0s: { version } }));
const rollback = (to: string, expectedChecksums?: object) => ({
    kind: "rollback",
    from: BINARY.version,
    to,
    binary: BINARY.path,
    expectedChecksums,
});

describe("the rollback of a cluster's only controller", () => {
    it("undoes a patch release without a revert", () => {
        assert.deepEqual(plan(stopped(upgradedFrom({ version: PATCH })), BINARY.version), rollback(PATCH));
    });

    it("undoes a minor version only after a revert, and expects the old executables", () => {
        const host = stopped(upgradedFrom({ version: MINOR, executables: CHECKSUMS }));
        assert.deepEqual(plan(host, BINARY.version), { kind: "needs-revert", from: BINARY.version, to: MINOR });
        assert.deepEqual(plan(host, MINOR), rollback(MINOR, CHECKSUMS));
    });

    it("refuses a minor version without the checksums", () => {
        const refusal = plan(stopped(upgradedFrom({ version: MINOR })), MINOR);
        assert.match(JSON.stringify(refusal), /nothing proves that k0s v1\.36\.3\+k0s\.2 never started/);
    });

    it("blames no upgrade if k0s responds, none is recorded, or the service is missing", () => {
        const upgraded = upgradedFrom({ version: MINOR, executables: CHECKSUMS });
        const withoutService = { ...stopped(upgraded), units: { controller: undefined, worker: undefined } };
        for (const host of [upgraded, stopped(controllerHost("c1")), withoutService])
            for (const version of [BINARY.version, MINOR]) assert.equal(plan(host, version), undefined);
    });
});
