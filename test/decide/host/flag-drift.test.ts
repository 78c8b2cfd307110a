import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    managedServiceFlags,
    findDriftedFlags,
    missingFlags,
    withoutMissingFlags,
} from "../../../provider/decide/host/flag-drift";
import { mergeUnitArgs } from "../../../provider/decide/host/unit-flags";
import { planNodeRepair } from "../../../provider/decide/repair/repair";
import type { HostMarker } from "../../../provider/model/host";
import { describeDrift } from "../../../provider/model/drift-sentences";
import { marker, record, unit } from "../build";
import { situation, w1 } from "../repair-situation";

const PROGRAM = ["--debug", "--profile=x", "--feature-gates=A=true", "--kubelet-extra-args=--max-pods=9 --v=2"];
const UNIT = [
    ...["/usr/local/bin/k0s", "worker", "--data-dir=/var/lib/k0s", "--token-file=/etc/k0s/k0stoken"],
    "--kubelet-extra-args=--node-ip=10.0.0.11 --max-pods=9 --v=2",
    ...["--debug=true", "--feature-gates=A=true", "--profile=x", "--theirs=1"],
];

/** What a service was given, by its arguments then. */
const noted = (args = UNIT, change: Partial<HostMarker> = {}): HostMarker =>
    marker("w1", "worker", { flags: managedServiceFlags(args, PROGRAM), ...change });
const without = (...names: string[]): string[] => UNIT.filter((arg) => !names.some((name) => arg.startsWith(name)));

describe("flags that were manually removed from a service", () => {
    it("are detected from the recorded flags, even if k0s has rewritten them", () => {
        const spelled = [...without("--profile"), "--profile=X", "--profile=rewritten"];
        assert.deepEqual(findDriftedFlags(noted(spelled), spelled, PROGRAM), []);
        assert.deepEqual(findDriftedFlags(noted(), UNIT, PROGRAM), []);
        assert.deepEqual(findDriftedFlags(noted(), [...without("--debug"), "-d"], PROGRAM), []);
        assert.deepEqual(findDriftedFlags(noted(), [...without("--debug"), "--debug"], PROGRAM), []);
    });

    const cases: readonly [title: string, args: readonly string[], lost: readonly string[]][] = [
        ["one is gone", without("--debug"), ["--debug"]],
        ["one has another value", [...without("--profile"), "--profile=y"], ["--profile"]],
        ["several are gone", without("--debug", "--profile"), ["--debug", "--profile"]],
        [
            "one of kubelet's is gone",
            [...without("--kubelet-extra-args"), "--kubelet-extra-args=--node-ip=10.0.0.11 --v=2"],
            ["--kubelet-extra-args"],
        ],
        [
            "one of kubelet's that is not the program's is gone",
            [...without("--kubelet-extra-args"), "--kubelet-extra-args=--v=2 --max-pods=9"],
            [],
        ],
        ["one is gone that is not the program's", without("--theirs", "--token-file"), []],
    ];
    for (const [title, args, lost] of cases) {
        it(`are ${lost.join(", ") || "none"} where ${title}`, () => {
            assert.deepEqual(findDriftedFlags(noted(), args, PROGRAM).sort(), lost);
        });
    }

    it("are ignored on an adopted node, during an interrupted change, and once the program drops them", () => {
        const args = without("--debug");
        assert.deepEqual(findDriftedFlags(marker("w1", "worker"), args, PROGRAM), []);
        assert.deepEqual(findDriftedFlags(undefined, args, PROGRAM), []);
        assert.deepEqual(findDriftedFlags(noted(UNIT, { operation: record("reinstall") }), args, PROGRAM), []);
        assert.deepEqual(findDriftedFlags(noted(), args, ["--profile=x"]), []);
        assert.deepEqual(findDriftedFlags(noted(), undefined, PROGRAM), []);
    });

    it("are restored, and a flag that the program also changes still loses its old value", () => {
        const given = (installFlags: readonly string[]) => ({ installFlags, taints: [] });
        const old = given(["--debug", "--kubelet-extra-args=--v=2 --max-pods=9"]);
        const lost = ["--debug", "--kubelet-extra-args"];
        assert.deepEqual(withoutMissingFlags(old, [old.installFlags], lost), given([]));
        const wanted = ["--debug=true", "--kubelet-extra-args=--v=2"];
        const before = withoutMissingFlags(old, [wanted], lost);
        assert.deepEqual(before, given(["--kubelet-extra-args=--v=2 --max-pods=9"]));
        const { args } = mergeUnitArgs(
            ["worker", "--kubelet-extra-args=--theirs=1 --max-pods=9"],
            [before],
            given(wanted),
        );
        assert.deepEqual(args, ["worker", "--kubelet-extra-args=--theirs=1 --v=2", "--debug=true"]);
    });

    it("are still detected after a killed repair, but not after the program reverts its own change", () => {
        const reinstall = record("reinstall");
        const left = noted(UNIT, { operation: reinstall });
        assert.deepEqual(missingFlags(left, without("--debug"), PROGRAM), ["--debug"]);
        assert.deepEqual(missingFlags(left, UNIT, PROGRAM), []);
        const before = { installFlags: PROGRAM, taints: [] };
        const changed = PROGRAM.map((flag) => (flag === "--profile=x" ? "--profile=y" : flag));
        assert.equal(
            withoutMissingFlags(before, [PROGRAM, changed], ["--profile"]).installFlags.includes("--profile=x"),
            true,
        );
    });

    it("include a managed environment that was removed or changed", () => {
        const environment = { HTTP_PROXY: "http://proxy" };
        const drift = (given: Partial<HostMarker>, found: string | undefined, wanted: object = environment) => {
            const host = {
                ...w1,
                marker: marker("w1", "worker", given),
                ...(found !== undefined && { environment: found }),
            };
            return planNodeRepair({ ...situation("w1", host, {}), environment: { ...wanted } }).drift.map(
                describeDrift,
            );
        };
        const isOther = ["the environment of the k0s service differs from the program"];
        assert.deepEqual(drift({ environment: "ab" }, undefined), isOther);
        assert.deepEqual(drift({ environment: "ab" }, "cd"), isOther);
        assert.deepEqual(drift({ environment: "ab" }, "ab"), []);
        assert.deepEqual(drift({ environment: "ab" }, undefined, {}), []);
        assert.deepEqual(drift({}, undefined), [], "an adopted node was never given it");
    });

    it("are reported as drift without their values", () => {
        const host = { ...w1, marker: noted(), units: { ...w1.units, worker: unit(without("--profile")) } };
        const { drift, action } = planNodeRepair({ ...situation("w1", host, {}), installFlags: PROGRAM });
        assert.deepEqual([drift, action], [[{ kind: "flag", subject: "--profile" }], "adopt"]);
    });
});
