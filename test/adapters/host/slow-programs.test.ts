/** Tests that a program that is slow on a busy host is not reported as broken or stopped. */
import assert from "node:assert/strict";
import { it } from "mocha";
import type { ScriptName, ScriptVariables } from "../../../provider/adapters/host/script-protocol";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const K0S = "/var/lib/bin/k0s";
const INIT_SCRIPT = "/etc/init.d/k0sworker";
const PROBE = { DATA_DIR: "/var/lib/k0s", K0S, KUBELET_ROOT_DIR: "", MARKER: "/none" };

const program = (path: string, body: string): string =>
    `mkdir -p $(dirname ${path}); cat >${path} <<'EOT'\n#!/bin/sh\n${body}\nEOT\nchmod +x ${path}`;

/** Times the program out at once. GNU's `timeout` is its parent and waits for an alarm; BusyBox's only sends SIGTERM. */
const TIME_OUT = `if timeout --version >/dev/null 2>&1; then kill -ALRM $PPID; exec sleep 10; else kill -TERM $$; fi`;

const run = (name: ScriptName, values: ScriptVariables, prepare: string) => runInNamespace(name, values, prepare, ":");

describeWithBothToolsets("a slow program on a host", () => {
    it("reports the version of a k0s that takes longer than 20 s to start @long", () => {
        const { exitCode, stdout } = run("k0s-version", { K0S }, program(K0S, "sleep 21; echo v1.37.4+k0s.1"));
        assert.deepEqual([exitCode, stdout.trim()], [0, "v1.37.4+k0s.1"]);
    });

    it("fails the probe if `k0s version` times out, but not if k0s crashes", () => {
        const { exitCode, stderr } = run("probe", PROBE, program(K0S, TIME_OUT));
        assert.equal(exitCode, 1);
        assert.match(stderr, /\/var\/lib\/bin\/k0s version does not respond/);
        assert.match(run("probe", PROBE, program(K0S, "exit 2")).stdout, /^binary-version\t$/m);
    });

    for (const [name, values] of [
        ["probe", PROBE],
        ["service-state", { SERVICE: "k0sworker" }],
    ] as const) {
        it(`fails ${name} if the init script times out, but not if the service is stopped`, () => {
            const { exitCode, stderr } = run(name, values, program(INIT_SCRIPT, TIME_OUT));
            assert.equal(exitCode, 1);
            assert.match(stderr, /k0sworker status does not respond/);
            assert.match(run(name, values, program(INIT_SCRIPT, "exit 3")).stdout, /inactive dead/);
        });
    }
});
