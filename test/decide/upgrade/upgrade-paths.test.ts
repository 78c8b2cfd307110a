import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { futureCgroupV1Problems } from "../../../provider/decide/host/worker-config";
import { etcdUpgradeProblems } from "../../../provider/decide/upgrade/etcd-upgrade";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";
import { findEtcdUpgradeStep } from "../../../provider/model/versions/etcd-upgrade";
import { findUpgradePathProblem, type UpgradePathInputs } from "../../../provider/model/versions/upgrade";
import { readNodeOutputs } from "../../../provider/state/outputs";
import { requireUpgradePath } from "../../../provider/state/pending-upgrade";
import { workerHost } from "../build";

const release = (version: string): string => (version.includes("+") ? `v${version}` : `v${version}+k0s.0`);
const withEtcd = (etcd: RawObject): RawObject => ({ spec: { storage: { etcd } } });
const extra = (name: string): Partial<UpgradePathInputs> => ({
    k0sConfig: withEtcd({ extraArgs: { [name]: "value" } }),
});
const ALLOWED = /^allowed$/;

describe("the path of an upgrade", () => {
    const cases: readonly (readonly [string, string, Partial<UpgradePathInputs>, RegExp])[] = [
        ["1.32.3", "1.33.1", {}, ALLOWED],
        ["1.33.8+k0s.1", "1.34.3", {}, ALLOWED],
        ["1.35.2", "1.36.3", {}, ALLOWED],
        ["1.36.1", "1.37.0", {}, ALLOWED],
        ["1.36.3", "1.36.2", {}, /downgrade/],
        ["1.34.3", "1.36.3", {}, /upgrade to 1.35 first/],
        ["1.34.3", "1.35.1", {}, /join token/],
        ["1.36.3", "2.36.3", {}, /not a known/],
        ["1.32.2", "1.32.9", {}, /v1\.32\.3\+k0s\.0 or later with k0sctl/],
        ["1.32.2", "1.32.9", { role: "worker" }, ALLOWED],
        ["1.33.8", "1.34.3", {}, /etcd 3\.5\.26 .* upgrade to v1\.33\.13\+k0s\.1 first/],
        ["1.33.8", "1.34.3", { role: "worker" }, ALLOWED],
        ["1.33.9", "1.34.3", extra("proxy-read-timeout"), /3\.6 does not start with --proxy-read-timeout;/],
        ["1.33.9", "1.34.3", extra("experimental-memory-mlock"), ALLOWED],
        ["1.36.3", "1.36.4", extra("experimental-memory-mlock"), ALLOWED],
        ["1.36.3", "1.37.0", extra("discovery-srv"), ALLOWED],
        ["1.36.3", "1.37.0", { k0sConfig: withEtcd({ rawArgs: ["-experimental-a", "value"] }) }, /--experimental-a;/],
        ["1.37.0", "1.38.0", { role: "worker" }, /allowUnknownMinor: "1\.38"/],
        ["1.37.0", "1.38.0", { k0s: { allowUnknownMinor: "1.38" } }, ALLOWED],
        ["1.38.0", "1.39.0", { k0s: { allowUnknownMinor: "1.38" } }, /allowUnknownMinor: "1\.39"/],
        ["1.36.3", "1.38.0", { k0s: { allowUnknownMinor: "1.38" } }, /skips a minor/],
        ["1.38.0", "1.38.1", {}, ALLOWED],
    ];
    for (const [from, to, inputs, expected] of cases) {
        it(`from ${from} to ${to} with ${JSON.stringify(inputs)} matches ${expected.source}`, () => {
            const problem = findUpgradePathProblem(release(from), release(to), {
                role: "controller",
                k0s: {},
                ...inputs,
            });
            assert.match(problem ?? "allowed", expected);
        });
    }

    it("is refused in the preview, unless an unknown value may allow it", () => {
        const preview = (from: string, k0s: RawObject, k0sConfig?: unknown) => (): void =>
            requireUpgradePath(
                readNodeOutputs({ k0sVersion: from }),
                { upgrade: "in-place", k0s, k0sConfig },
                { replaces: [] },
            );
        const [v36, v37, v38] = ["v1.36.3+k0s.0", "v1.37.0+k0s.0", "v1.38.0+k0s.0"];
        assert.throws(preview(v36, { version: v37 }, extra("experimental-a").k0sConfig), /--experimental-a/);
        assert.doesNotThrow(preview(v36, { version: v37 }, UNKNOWN));
        assert.throws(preview(v37, { version: v38 }), /allowUnknownMinor/);
        for (const allowUnknownMinor of ["1.38", UNKNOWN])
            assert.doesNotThrow(preview(v37, { version: v38, allowUnknownMinor }));
    });

    it("requires a recent etcd of the previous minor version, or one that is already upgraded", () => {
        const step = findEtcdUpgradeStep("v1.33.9+k0s.0", "v1.34.3+k0s.0") ?? assert.fail("1.34 brings a new etcd");
        const isRefused = (version: string): boolean => {
            const controller = { address: "c1", running: { memberId: 1n, version }, configPath: "", config: {} };
            return etcdUpgradeProblems([controller], step).length > 0;
        };
        assert.deepEqual(["3.5.9", "3.5.25", "3.5.26", "3.6.5"].filter(isRefused), ["3.5.9", "3.5.25"]);
    });
});

describe("a cgroup v1 host of a new cluster", () => {
    it("needs failCgroupV1: false in its own worker profile if it runs a kubelet of 1.35 or later", () => {
        const config = { spec: { workerProfiles: [{ name: "legacy", values: { failCgroupV1: false } }] } };
        const host = workerHost("w1", { cgroupVersion: 1 });
        const problems = (role: UpgradePathInputs["role"], installFlags: string[], version = "v1.35.4+k0s.0"): string =>
            futureCgroupV1Problems(host, { role, installFlags }, version, config).join();
        assert.match(problems("controller+worker", []), /worker profile "default"/);
        assert.equal(problems("worker", ["--profile=legacy"]), "");
        assert.equal(problems("controller", []), "");
        assert.equal(problems("worker", [], "v1.34.3+k0s.0"), "");
    });
});
