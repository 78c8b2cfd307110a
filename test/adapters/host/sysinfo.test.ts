import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseSysinfo } from "../../../provider/adapters/host/sysinfo";
import { textFixture } from "../../world/support/fixtures";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const FAILED = "Error: sysinfo failed\n\nexit 1\n";

describe("the report of `k0s sysinfo`", () => {
    it("has one rejection on a real host with cgroup v1, whose warnings do not count", () => {
        assert.deepEqual(parseSysinfo(textFixture("sysinfo-1.37.4-cgroup-v1.txt") + FAILED), [
            { what: "Control Groups: version 1 (rejected: cgroup v1 is not supported)", path: undefined },
        ]);
    });

    it("counts an error as a rejection, and never quotes a drop-in", () => {
        const report = [
            "Name resolution: localhost: error: no IP addresses",
            '  cgroup controller "pids": unavailable (rejected)',
            "  Containerd config snippet: a.toml: /etc/k0s/containerd.d/a.toml (rejected: no value can start with s3cret",
            "a second line)",
            FAILED,
        ];
        assert.deepEqual(parseSysinfo(report.join("\n")), [
            { what: report[0], path: "/etc/hosts" },
            { what: report[1]?.trim(), path: undefined },
            {
                what: "/etc/k0s/containerd.d/a.toml is not a valid containerd drop-in",
                path: "/etc/k0s/containerd.d/a.toml",
            },
        ]);
    });

    it("gives no verdict after a timeout, or for a failure that names no check", () => {
        for (const output of ["Total memory: 1 GiB (pass)\n\nexit 124\n", FAILED, ""])
            assert.equal(parseSysinfo(output), undefined);
    });
});

describeWithBothToolsets("the script that runs `k0s sysinfo`", () => {
    it("passes the roles and the data directory, and reports the exit status", () => {
        const k0s = `printf '#!/bin/sh\\nprintf "%%s|" "$@"; exit 1\\n' >/run/fake/k0s; chmod +x /run/fake/k0s`;
        const values = { K0S: "/run/fake/k0s", CONTROLLER: "false", WORKER: "true", DATA_DIR: "/my data" };
        const { exitCode, stdout } = runInNamespace("sysinfo", values, k0s, "true");
        assert.deepEqual(
            [exitCode, stdout],
            [0, "sysinfo|--controller=false|--worker=true|--data-dir=/my data|\nexit 1\n"],
        );
    });
});
