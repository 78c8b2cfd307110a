import assert from "node:assert/strict";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const POD = "0b5c2a1e-7f3d-4c58-9a6b-1d2e3f405162";
const VALUES = { DATA_DIR: "/var/lib/k0s", KUBELET_ROOT_DIR: "", PODS: POD, GRACE: "2" };

function start(name: string, uid: string): string {
    return `(trap '' TERM; exec sleep 300) >/dev/null 2>&1 & ${name}=$!
        echo 0::/kubepods/pod${uid}/c >/run/${name}; mount --bind /run/${name} /proc/$!/cgroup`;
}

describeWithBothToolsets("stopping the pods of a broken node", () => {
    it("kills a container that ignores SIGTERM, although the kubelet's directory is gone", () => {
        const check = "for pid in $a $b; do [ -e /proc/$pid/exe ] && echo runs || echo stopped; done";
        const { exitCode, seen } = runInNamespace(
            "stop-pods",
            VALUES,
            `${start("a", POD)}\n${start("b", "other")}`,
            check,
        );
        assert.deepEqual([exitCode, seen], [0, ["stopped", "runs"]]);
    });

    it("fails if a container survives", () => {
        // A PID namespace's first process ignores the signals of the others, even SIGKILL.
        const prepare = `echo 0::/kubepods/pod${POD}/c >/run/a; mount --bind /run/a /proc/1/cgroup`;
        const { exitCode, stderr } = runInNamespace("stop-pods", VALUES, prepare, "true");
        assert.notEqual(exitCode, 0);
        assert.match(stderr, /cannot be stopped: 1/);
    });

    it("fails if a kubelet has outlived k0s", () => {
        const { exitCode, stderr } = runInNamespace("stop-pods", VALUES, "printf kubelet >/proc/1/comm", "true");
        assert.notEqual(exitCode, 0);
        assert.match(stderr, /a kubelet has outlived k0s/);
    });
});
