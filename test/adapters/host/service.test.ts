import assert from "node:assert/strict";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

describeWithBothToolsets("the scripts for the k0s service", () => {
    it("kill the processes that a stopped k0s left, except container shims", () => {
        const { exitCode, seen, stderr } = runInNamespace(
            "service",
            { ACTION: "stop", SERVICE: "k0sworker" },
            `mkdir -p /run/systemd/system /var/lib/k0s/bin
            printf '#!/bin/sh\\ncase $1 in show) echo loaded ;; *) echo "$@" >>/run/said ;; esac\\n' >/run/fake/systemctl
            chmod +x /run/fake/systemctl
            echo 'ExecStart=/usr/local/bin/k0s "worker" "--data-dir=/var/lib/k0s"' >/etc/systemd/system/k0sworker.service
            for name in kubelet containerd-shim-runc-v2; do
                cp "$(command -v sleep)" /var/lib/k0s/bin/$name
                /var/lib/k0s/bin/$name 300 </dev/null >/dev/null 2>&1 &
                echo $! >/run/$name
                until [ "$(readlink /proc/$!/exe)" = /var/lib/k0s/bin/$name ]; do :; done
            done`,
            `cat /run/said
            for name in kubelet containerd-shim-runc-v2; do
                kill -0 "$(cat /run/$name)" 2>/dev/null && grep -q 'State:.[RSD]' "/proc/$(cat /run/$name)/status" && echo "$name lives"
            done
            kill "$(cat /run/containerd-shim-runc-v2)"`,
        );
        assert.equal(exitCode, 0, stderr);
        assert.deepEqual(seen, ["--no-ask-password stop k0sworker.service", "containerd-shim-runc-v2 lives"]);
    });

    it("kill a kubelet that runs from a data directory behind a symbolic link", () => {
        const { exitCode, seen, stderr } = runInNamespace(
            "service",
            { ACTION: "stop", SERVICE: "k0sworker" },
            `mkdir -p /run/systemd/system /var/lib/disk/bin
            ln -s disk /var/lib/link
            printf '#!/bin/sh\\necho loaded\\n' >/run/fake/systemctl
            chmod +x /run/fake/systemctl
            echo 'ExecStart=/usr/local/bin/k0s "worker" "--data-dir=/var/lib/link"' >/etc/systemd/system/k0sworker.service
            cp "$(command -v sleep)" /var/lib/link/bin/kubelet
            /var/lib/link/bin/kubelet 300 </dev/null >/dev/null 2>&1 &
            echo $! >/run/kubelet
            until [ "$(readlink /proc/$!/exe)" = /var/lib/disk/bin/kubelet ]; do :; done`,
            `grep -q 'State:.[RSD]' "/proc/$(cat /run/kubelet)/status" 2>/dev/null && kill "$(cat /run/kubelet)" || echo ended`,
        );
        assert.deepEqual([exitCode, seen], [0, ["ended"]], stderr);
    });

    it("kill what remains in the service's cgroup, with v1 and v2, but nothing in a pod's cgroup", () => {
        const places = {
            v2: "system.slice/k0sworker.service",
            hybrid: "unified/system.slice/k0sworker.service",
            v1: "systemd/system.slice/k0sworker.service/inner",
            openrc: "openrc.k0sworker",
            pod: "system.slice/k0sworker.service/kubepods/pod1",
        };
        const { exitCode, seen, stderr } = runInNamespace(
            "service",
            { ACTION: "stop", SERVICE: "k0sworker" },
            `mount -t tmpfs tmpfs /sys/fs/cgroup
            ${Object.entries(places)
                .map(
                    ([name, place]) => `mkdir -p /sys/fs/cgroup/${place}
                    sleep 300 >/dev/null 2>&1 & echo $! | tee /run/${name} >/sys/fs/cgroup/${place}/cgroup.procs`,
                )
                .join("\n")}`,
            `for name in ${Object.keys(places).join(" ")}; do
                ! grep -q 'State:.[RSD]' "/proc/$(cat /run/$name)/status" 2>/dev/null || echo "$name lives"
            done`,
        );
        assert.deepEqual([exitCode, seen], [0, ["pod lives"]], stderr);
    });

    it("stop a controller that has left etcd without waiting for its blocked API server", () => {
        const { exitCode, seen, stderr } = runInNamespace(
            "service",
            { ACTION: "end", SERVICE: "k0scontroller" },
            `mkdir -p /run/systemd/system /var/lib/k0s/bin
            cp "$(command -v sleep)" /var/lib/k0s/bin/kube-apiserver
            /var/lib/k0s/bin/kube-apiserver 300 </dev/null >/dev/null 2>&1 &
            echo $! >/run/api
            until [ "$(readlink /proc/$!/exe)" = /var/lib/k0s/bin/kube-apiserver ]; do :; done
            cat >/run/fake/systemctl <<'EOT'
#!/bin/sh
case $1 in show) echo loaded; exit ;; esac
echo "$@" >>/run/said
tries=0
while grep -q 'State:.[RSD]' "/proc/$(cat /run/api)/status" 2>/dev/null; do
    tries=$((tries + 1))
    [ $tries -lt 300 ] || exit 1
    sleep 0.1
done
EOT
            chmod +x /run/fake/systemctl
            echo 'ExecStart=/usr/local/bin/k0s "controller"' >/etc/systemd/system/k0scontroller.service`,
            "cat /run/said",
        );
        assert.equal(exitCode, 0, stderr);
        assert.deepEqual(seen, ["--no-ask-password stop k0scontroller.service"]);
    });

    it("succeed in stopping and disabling a missing service, but fail to start it", () => {
        for (const [ACTION, expected] of [
            ["stop", 0],
            ["end", 0],
            ["disable", 0],
            ["start", 1],
            ["enable", 1],
        ] as const) {
            assert.equal(
                runInNamespace("service", { ACTION, SERVICE: "k0sworker" }, ":", ":").exitCode,
                expected,
                ACTION,
            );
        }
    });

    it("leave lines with secrets out of the journal", () => {
        const { stdout: said } = runInNamespace(
            "journal",
            { SERVICE: "k0sworker", LINES_WANTED: "10" },
            `echo starting >/var/log/k0s.log; echo 'token: abc123.0123456789abcdef' >>/var/log/k0s.log
            echo "joined with $(head -c 300 /dev/zero | tr '\\0' A)" >>/var/log/k0s.log; echo ready >>/var/log/k0s.log`,
            ":",
        );
        assert.deepEqual(said.trim().split("\n"), ["starting", "ready"]);
    });

    it("show the journal since the last start, or all of it if systemd restarted the service", () => {
        const journal = (properties: string): string[] =>
            runInNamespace(
                "journal",
                { SERVICE: "k0sworker", LINES_WANTED: "10" },
                `mkdir -p /run/systemd/system
                printf '#!/bin/sh\\nprintf "%%s\\\\n" ${properties}\\n' >/run/fake/systemctl
                printf '#!/bin/sh\\necho "$@"\\n' >/run/fake/journalctl
                chmod +x /run/fake/systemctl /run/fake/journalctl`,
                ":",
            )
                .stdout.trim()
                .split(" --lines")[0]
                ?.split(" ") ?? [];
        assert.deepEqual(journal("NRestarts=0 InvocationID=8fd1"), [
            "_SYSTEMD_INVOCATION_ID=8fd1",
            "+",
            "INVOCATION_ID=8fd1",
        ]);
        assert.deepEqual(journal("NRestarts=2 InvocationID=8fd1"), ["--unit=k0sworker.service"]);
        assert.deepEqual(journal("NRestarts=0 InvocationID="), ["--unit=k0sworker.service"], "an old systemd");
    });
});
