import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type MkeError, RefusedError } from "../../../provider/basics/errors";
import { removeK0sFromHost } from "../../../provider/pipelines/remove-worker";
import { nothingToDo } from "../../../provider/stages/stage";
import { cleanFolders, resetHost, stopService } from "../../../provider/stages/service/reset-host";
import { BINARY, blankHost, controllerHost } from "../../decide/build";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome, logNotesOf, warningOf } from "../../world/support/stage-outcome";

const REMOVE_STAGED = "c3 removeFiles /usr/local/bin/k0s.pulumi-mke-next /usr/local/bin/k0s.pulumi-mke-previous";
const READ_SCOPE = ["c3 readFile /etc/k0s/k0s.yaml", "c3 material listFiles /var/lib/k0s/manifests"];
const world = (options: OperationFixtureOptions = {}): OperationFixture =>
    buildOperation({ hostFacts: controllerHost("c3"), ...options });

describe("stopping k0s", () => {
    it("disables it first, so that nothing starts it between leaving and resetting", async () => {
        const { operation, calls } = world();
        await stopService(operation);
        assert.deepEqual(calls, ["c3 service disable controller", "c3 service stop controller"]);
    });
});

describe("resetting a host", () => {
    it("runs `k0s reset` with the installed binary and its directories", async () => {
        const paths: string[] = [];
        const given = world({
            hostFacts: controllerHost("c3", { binary: { ...BINARY, path: "/opt/k0s" } }),
            inputs: { dataDir: "/data", kubeletRootDir: "/kubelet" },
            target: {
                reset: async (path, dirs) => {
                    paths.push(path, dirs.dataDir, dirs.kubeletRootDir ?? "");
                    return { exitCode: 0, output: "" };
                },
            },
        });
        assert.equal(await stageOutcome(given, resetHost), "done");
        assert.deepEqual(paths, ["/opt/k0s", "/data", "/kubelet"]);
    });

    it("logs the last lines of a failed reset, and continues the removal", async () => {
        const output = ["1", "2", "3", "4", "5", "6", "7"].join("\n");
        const given = world({ target: { reset: async () => ({ exitCode: 1, output }) } });
        assert.equal(
            warningOf(await stageOutcome(given, resetHost)),
            "warning: incomplete reset: k0s reset exited with code 1; cleaning up what it left",
        );
        assert.deepEqual(
            logNotesOf(given),
            ["3", "4", "5", "6", "7"].map((line) => `  k0s reset: ${line}`),
        );
    });

    for (const hostCleanup of ["reset", "folders"] as const) {
        it(`names a mount that remains and keeps the marker for the next run (${hostCleanup})`, async () => {
            const blocked = () => Promise.resolve({ mounted: ["/data/k0s/kubelet/pods/x"], leftovers: [] });
            const { operation, calls } = world({ target: { reset: blocked, cleanUp: blocked } });
            await assert.rejects(removeK0sFromHost(operation, { hostCleanup }), (error: MkeError) => {
                assert.ok(error instanceof RefusedError);
                assert.equal(error.topic, "directories");
                assert.match(error.message, /cannot unmount \/data\/k0s\/kubelet\/pods\/x\n.* run again/);
                return true;
            });
            assert.deepEqual(calls, [
                ...READ_SCOPE,
                `c3 ${hostCleanup === "reset" ? "reset" : "cleanUp"} /var/lib/k0s`,
            ]);
        });
    }

    it("logs preserved files, disks that were not erased and the advice to reboot at every level", async () => {
        const answer = {
            exitCode: 0,
            output: 'level=warning msg="To ensure a full reset, a node reboot is recommended."',
            preserved: ["/var/lib/k0s/audit.log"],
            destination: "/saved",
            untouched: ["/mnt/etcd"],
        };
        const { operation, logEntries } = world({ target: { reset: () => Promise.resolve(answer) } });
        await resetHost(operation);
        assert.deepEqual(
            logEntries.filter(({ from }) => from === "quiet").map(({ text }) => text),
            [
                "preserved in /saved on 10.0.0.3 (root only): /var/lib/k0s/audit.log",
                "warning: the reset did not erase /mnt/etcd",
                "k0s recommends rebooting 10.0.0.3 to complete the reset",
            ],
        );
    });

    it("is skipped if the host has no k0s", async () => {
        const given = world({ hostFacts: blankHost("c3") });
        assert.deepEqual(await stageOutcome(given, resetHost), nothingToDo("k0s is not installed; nothing to reset"));
        assert.deepEqual(given.calls, []);
    });
});

describe("cleaning the folders", () => {
    it("deletes the binary only if pulumi-mke installed it, and the marker last", async () => {
        const theirs = world();
        assert.equal(await stageOutcome(theirs, cleanFolders), "clean");
        assert.deepEqual(theirs.calls, [...READ_SCOPE, "c3 cleanUp /var/lib/k0s", REMOVE_STAGED, "c3 removeMarker"]);

        const ours = world();
        ours.operation.progress.installedBinary = true;
        await cleanFolders(ours.operation);
        assert.deepEqual(ours.calls, [
            ...READ_SCOPE,
            "c3 cleanUp /var/lib/k0s /usr/local/bin/k0s",
            REMOVE_STAGED,
            "c3 removeMarker",
        ]);
    });

    it("deletes k0s's folders, then managed paths from the innermost, then the marker", async () => {
        const createdItems = {
            files: ["/etc/k0s/a.yaml"],
            directories: ["/etc/x", "/etc/x/y"],
            selinux: [],
            units: [],
        };
        const given = world();
        given.operation.progress.marker.put = createdItems;
        assert.equal(await stageOutcome(given, cleanFolders), "clean");
        assert.deepEqual(given.calls, [
            ...READ_SCOPE,
            "c3 cleanUp /var/lib/k0s",
            REMOVE_STAGED,
            "c3 material remove /etc/k0s/a.yaml /etc/x/y /etc/x /etc/k0s/containerd.d /etc/k0s",
            "c3 removeMarker",
        ]);
        assert.deepEqual(given.operation.progress, {
            ...given.operation.progress,
            marker: { operation: undefined, put: undefined },
        });
    });

    it("says what could not be removed", async () => {
        const given = world({ target: { cleanUp: async () => ({ leftovers: ["/a", "/b"] }) } });
        assert.equal(
            warningOf(await stageOutcome(given, cleanFolders)),
            "warning: incomplete reset: could not remove /a, /b",
        );
    });

    it("keeps the marker on a failure, so that a retry can clean the host", async () => {
        const { operation, calls } = world({ target: { cleanUp: () => Promise.reject(new Error("busy")) } });
        await assert.rejects(cleanFolders(operation), /busy/);
        assert.deepEqual(calls, [...READ_SCOPE, "c3 cleanUp /var/lib/k0s"]);
    });
});
