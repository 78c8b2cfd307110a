import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline } from "../../../provider/basics/deadline";
import { RefusedError } from "../../../provider/basics/errors";
import { selinuxRules } from "../../../provider/decide/host/selinux";
import { nothingToDo } from "../../../provider/stages/stage";
import {
    labelSelinux,
    relabelBinaries,
    relabelSelinux,
    unlabelSelinux,
} from "../../../provider/stages/files/label-selinux";
import { blankHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

const soon = (): Deadline => Deadline.after(5000);
const world = (options: OperationFixtureOptions = {}): OperationFixture =>
    buildOperation({ hostFacts: blankHost("c3", { selinux: "enforcing" }), ...options });

describe("the SELinux rules", () => {
    it("are those of k0s's documentation, for the directories of the node", () => {
        const rules = selinuxRules({ dataDir: "/data/k0s.d", k0sPath: "/usr/local/bin/k0s" });
        assert.deepEqual(
            rules.map(({ type, pattern }) => `${type} ${pattern}`),
            [
                String.raw`container_runtime_exec_t /data/k0s\.d/bin/containerd.*`,
                String.raw`container_runtime_exec_t /data/k0s\.d/bin/runc`,
                String.raw`container_var_lib_t /data/k0s\.d/containerd(/.*)?`,
                String.raw`container_ro_file_t /data/k0s\.d/containerd/io.containerd.snapshotter.*/snapshots(/.*)?`,
                "container_file_t /etc/cni/.*",
                "container_file_t /opt/cni/.*",
            ],
        );
    });

    it("let systemd start a binary outside the standard directories", () => {
        const rules = selinuxRules({ dataDir: "/var/lib/k0s", k0sPath: "/opt/k0s/k0s" });
        assert.deepEqual(rules.at(-1), { type: "bin_t", pattern: "/opt/k0s/k0s" });
    });
});

describe("labelling for SELinux", () => {
    it("is skipped with a message on a host without SELinux", async () => {
        const given = buildOperation();
        assert.deepEqual(await stageOutcome(given, labelSelinux), nothingToDo("the host has no SELinux"));
        assert.deepEqual(given.calls, []);
    });

    it("records and adds the missing rules only once", async () => {
        const given = world();
        given.assetState.rules.push({ type: "container_file_t", pattern: "/etc/cni/.*" });
        assert.equal(await stageOutcome(given, labelSelinux), "enforcing, 5 rules added");
        assert.deepEqual(given.calls, [
            "c3 material selinuxRules",
            "c3 writeMarker controller settled",
            "c3 material labelSelinux +5 -0",
        ]);
        assert.equal(await stageOutcome(given, labelSelinux), "enforcing, 0 rules added");
        assert.equal(given.assetState.rules.length, 6);
    });

    it("walks the images only in a join, and for as long as timeouts.files", async () => {
        const { operation } = world();
        const walks: { readonly hasImages: boolean; readonly input: string | undefined }[] = [];
        operation.target.assets.labelSelinux = async ({ relabel }, { input }) => {
            assert.ok(relabel.includes("/var/lib/k0s/bin"));
            walks.push({ hasImages: relabel.includes("/var/lib/k0s/containerd"), input });
            return "";
        };
        for (const label of [labelSelinux, relabelSelinux, relabelBinaries]) await label(operation);
        assert.deepEqual(
            walks,
            [true, true, false].map((hasImages) => ({ hasImages, input: "timeouts.files" })),
        );
    });

    it("refuses if the host has conflicting rules", async () => {
        const given = world();
        given.assetState.rules.push({ type: "etc_t", pattern: "/etc/cni/.*" });
        await assert.rejects(labelSelinux(given.operation), (error: Error) => {
            assert.ok(error instanceof RefusedError);
            assert.match(error.message, /\/etc\/cni\/\.\* is etc_t, k0s requires container_file_t/);
            return true;
        });
        assert.deepEqual(callsStartingWith(given.calls, "c3 material label"), []);
    });

    it("is reverted by a removal, except for rules that existed before or are already gone", async () => {
        const given = world();
        given.assetState.rules.push({ type: "container_file_t", pattern: "/etc/cni/.*" });
        await labelSelinux(given.operation);
        given.assetState.rules.splice(1, 1);
        await unlabelSelinux(given.operation, soon());
        assert.deepEqual(given.assetState.rules, [{ type: "container_file_t", pattern: "/etc/cni/.*" }]);
        assert.equal(given.calls.at(-1), "c3 material labelSelinux +0 -4");
    });
});
