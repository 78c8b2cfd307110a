import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { it } from "mocha";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { parseHostProbe } from "../../../provider/adapters/host/probe";
import { environmentHash } from "../../../provider/model/options/environment";
import { marker } from "../../decide/build";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const DIRS = {
    K0S: "",
    ...resetScriptVariables({ dataDir: "/var/lib/k0s", disposable: ["/var/lib/k0s/ours/file"] }, "here"),
};

describeWithBothToolsets("the cleanup and probe scripts", () => {
    it("remove what k0s left, and nothing behind a mount or a link", () => {
        const {
            exitCode,
            stdout: said,
            seen,
        } = runInNamespace(
            "clean-up",
            DIRS,
            `mkdir -p /var/lib/user/data "/var/lib/k0s/kubelet/pods/x/volumes/a b" /var/lib/k0s/etcd/member
            echo precious >/var/lib/user/data/file
            mount --bind /var/lib/user/data "/var/lib/k0s/kubelet/pods/x/volumes/a b"
            ln -s /var/lib/user /var/lib/k0s/kubelet/pods/link
            mkdir -p /run/k0s/containerd/rootfs; mount -t tmpfs tmpfs /run/k0s/containerd/rootfs`,
            `cat /var/lib/user/data/file; ls -d /var/lib/k0s /run/k0s 2>/dev/null || true`,
        );
        assert.equal(exitCode, 0);
        assert.equal(said, "");
        assert.deepEqual(seen, ["precious"]);
    });

    it("detach a volume that a process is using, keep its data, and remove the rest", () => {
        const {
            exitCode,
            stdout: said,
            seen,
        } = runInNamespace(
            "clean-up",
            DIRS,
            `mkdir -p /srv/user /var/lib/k0s/kubelet/pods/x/volumes/v /var/lib/k0s/bin
            mount -t tmpfs tmpfs /srv/user; echo precious >/srv/user/file
            mount --bind /srv/user /var/lib/k0s/kubelet/pods/x/volumes/v
            for place in kubelet/pods/x/volumes/v bin; do
                (cd /var/lib/k0s/$place && exec sleep 300 >/dev/null 2>&1) &
                until [ "$(readlink /proc/$!/cwd)" = /var/lib/k0s/$place ]; do :; done
            done
            ! umount /var/lib/k0s/kubelet/pods/x/volumes/v 2>/dev/null`,
            "cat /srv/user/file; ls -d /var/lib/k0s 2>/dev/null || true; grep -c k0s /proc/self/mountinfo || true",
        );
        assert.deepEqual([exitCode, said, seen], [0, "", ["precious", "0"]]);
    });

    it("empty a data directory that is a mount point", () => {
        const mounted = runInNamespace(
            "clean-up",
            DIRS,
            "mount -t tmpfs tmpfs /var/lib/k0s; mkdir /var/lib/k0s/pki; : >/var/lib/k0s/.pulumi-mke-1",
            "ls -A /var/lib/k0s; grep -c ' /var/lib/k0s ' /proc/self/mountinfo",
        );
        assert.deepEqual([mounted.stdout, mounted.seen], ["", ["1"]]);
    });

    it("remove services, configuration and logs of k0s, and keep files of others", () => {
        const { stdout: said, seen } = runInNamespace(
            "clean-up",
            { ...DIRS, K0S: "/var/lib/k0s-program" },
            `: >/var/lib/k0s-program
            mkdir -p /etc/k0s/containerd.d /etc/cni/net.d /var/log/pods/ns_pod_uid/c /var/log/pods/mine /var/log/containers
            : >/etc/k0s/k0s.yaml; : >/etc/k0s/k0stoken; : >/etc/k0s/containerd.d/mine.toml
            echo '# k0s_managed=true' >/etc/k0s/containerd.toml
            : >/etc/cni/net.d/10-kuberouter.conflist; : >/etc/cni/net.d/10-mine.conflist
            ln -s /nowhere /var/log/containers/a.log; : >/var/log/containers/mine.log
            cd /etc/systemd/system; mkdir -p k0sworker.service.d k0scontroller.service.d multi-user.target.wants
            : >k0sworker.service; ln -s ../k0sworker.service multi-user.target.wants/k0sworker.service
            : >k0sworker.service.d/env.conf; : >k0scontroller.service.d/proxy.conf; cd /`,
            `find /etc/k0s /etc/cni/net.d /var/log /etc/systemd/system -name '*mine*' -o -name '*k0s*' \\
                -o -name '*.conf' -path '*k0s*' -o -name '*pod*' | sort; ls /var/lib`,
        );
        assert.equal(said, "");
        assert.deepEqual(seen, [
            "/etc/cni/net.d/10-mine.conflist",
            "/etc/k0s",
            "/etc/k0s/containerd.d/mine.toml",
            "/etc/systemd/system/k0scontroller.service.d",
            "/etc/systemd/system/k0scontroller.service.d/proxy.conf",
            "/var/log/containers/mine.log",
            "/var/log/pods",
            "/var/log/pods/mine",
        ]);
    });

    it("refuse a directory of the system", () => {
        for (const DATA_DIR of [
            "/",
            "/var",
            "/var/lib",
            "/etc/k0s",
            "relative/path",
            "/var/lib/../lib",
            "/var/lib/k0s/",
            "",
        ]) {
            const { exitCode, stderr } = runInNamespace("clean-up", { ...DIRS, DATA_DIR }, ":", ":");
            assert.equal(exitCode, 1, DATA_DIR);
            assert.match(stderr, /refusing to clean/);
        }
    });

    it("refuse to clean up while k0s is running", () => {
        const { exitCode, stderr } = runInNamespace(
            "clean-up",
            DIRS,
            "mkdir /run/k0s; flock /run/k0s/k0s.yaml.lock sleep 300 & until grep -q FLOCK /proc/locks; do :; done",
            "ls -d /var/lib/k0s",
        );
        assert.equal(exitCode, 1);
        assert.match(stderr, /k0s is still running/);
    });

    it("read a controller's k0s.yaml only if its database is not in k0s's data directory", () => {
        for (const [command, file] of [
            ['"controller" "--config=/srv/k0s.yaml"', "/srv/k0s.yaml"],
            ['"controller" -c /srv/k0s.yaml --enable-worker', "/srv/k0s.yaml"],
            ['"controller" "--profile=a"', "/etc/k0s/k0s.yaml"],
        ] as const) {
            for (const hasDatabase of [false, true]) {
                const { stdout: said } = runInNamespace(
                    "probe",
                    { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: "/none" },
                    `mkdir -p /srv /etc/k0s /etc/systemd/system /var/lib/k0s/etcd/member/snap
                    echo 'ExecStart=/usr/local/bin/k0s ${command}' >/etc/systemd/system/k0scontroller.service
                    echo 'spec: { storage: { etcd: { extraArgs: { data-dir: /mnt/etcd } } } }' >${file}
                    ! ${String(hasDatabase)} || : >/var/lib/k0s/etcd/member/snap/db`,
                    ":",
                );
                const { etcdDirectories } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s").data;
                assert.deepEqual(etcdDirectories, hasDatabase ? [] : ["/mnt/etcd"], `${command}\n${said}`);
            }
        }
    });

    it("list containerd's drop-ins, and the public addresses that cloud-init has cached", () => {
        const metadata = { "public-ipv4": "203.0.113.1", "local-ipv4": "10.0.0.1", "public-hostname": "a.example.com" };
        const { stdout: said } = runInNamespace(
            "probe",
            { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: "/none" },
            `mkdir -p /run/cloud-init /etc/k0s/containerd.d/certs.d; cd /etc/k0s/containerd.d
            touch 'a b.toml' .hidden.toml notes.txt certs.d/hosts.toml "$(printf 'line\\nbreak.toml')"; cd /
            echo '${JSON.stringify({ ds: { "meta-data": metadata } }, undefined, 1)}' >/run/cloud-init/instance-data.json`,
            ":",
        );
        const { dropIns, publicAddresses } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s");
        assert.deepEqual(dropIns, ["/etc/k0s/containerd.d/a b.toml", "/etc/k0s/containerd.d/.hidden.toml"]);
        assert.deepEqual(publicAddresses, ["203.0.113.1", "a.example.com"]);
    });

    it("tell cloud-init's failures from its recoverable errors and its deprecation notices", () => {
        const probe = (errors: readonly string[], level: string): unknown[] => {
            const status = { v1: { init: { errors, recoverable_errors: { [level]: ["a message"] } } } };
            const { stdout: said } = runInNamespace(
                "probe",
                { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: "/none" },
                `mkdir -p /run/cloud-init
                echo '${JSON.stringify(status, undefined, 1)}' >/run/cloud-init/status.json
                echo '${JSON.stringify({ v1: { errors } }, undefined, 1)}' >/run/cloud-init/result.json`,
                ":",
            );
            const { hasCloudInitFailed, isCloudInitDegraded } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s");
            return [hasCloudInitFailed, isCloudInitDegraded];
        };
        assert.deepEqual(probe(["scripts_user failed"], "WARNING"), [true, undefined]);
        assert.deepEqual(probe([], "WARNING"), [undefined, true]);
        assert.deepEqual(probe([], "DEPRECATED"), [undefined, undefined]);
    });

    it("list the manifests that k0s applies", () => {
        const { stdout: said } = runInNamespace(
            "probe",
            { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: "/none" },
            `mkdir -p '/var/lib/k0s/manifests/my apps/sub'; cd '/var/lib/k0s/manifests/my apps'
            touch a.yaml .b.yaml c.yml sub/d.yaml ../e.yaml; cd /`,
            ":",
        );
        const { manifests } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s");
        assert.deepEqual(manifests, ["my apps/a.yaml", "my apps/.b.yaml"]);
    });

    it("report only a hash of the service's environment, and only if the service loads it", () => {
        const reference = "echo EnvironmentFile=-/etc/pulumi-mke/k0s.env";
        for (const [file, isRead] of [
            ["systemd/system/k0sworker.service.d/pulumi-mke.conf", true],
            ["conf.d/k0scontroller", true],
            ["systemd/system/k0sworker.service.d/theirs.conf", false],
        ] as const) {
            const { stdout: said } = runInNamespace(
                "probe",
                {
                    ...{ DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "" },
                    MARKER: "/etc/pulumi-mke/node.json",
                },
                `mkdir -p /etc/pulumi-mke /etc/systemd/system/k0sworker.service.d /etc/conf.d
                printf 'A="secret"\\n' >/etc/pulumi-mke/k0s.env; ${reference} >/etc/${file}`,
                ":",
            );
            const { environment } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s");
            assert.equal(environment, isRead ? environmentHash({ A: "secret" }) : undefined, file);
            assert.doesNotMatch(said, /secret/);
        }
    });

    it("ignore a stopped service whose unit file was deleted, but not a running one", () => {
        const unit = "/etc/systemd/system/k0scontroller.service";
        for (const [load, active, hasFile, isFound] of [
            ["loaded", "inactive", false, false],
            ["loaded", "failed", false, false],
            ["not-found", "failed", false, false],
            ["loaded", "active", false, true],
            ["loaded", "failed", true, true],
        ] as const) {
            const shown = `LoadState=${load} ActiveState=${active} FragmentPath=${unit} '' LoadState=not-found ActiveState=inactive`;
            const { stdout: said } = runInNamespace(
                "probe",
                { DATA_DIR: "/var/lib/k0s", K0S: "/srv/k0s", KUBELET_ROOT_DIR: "", MARKER: "/srv/marker" },
                `mkdir -p /run/systemd/system /etc/systemd/system; ${hasFile ? `touch ${unit}` : ""}
                printf '%s\\n' '#!/bin/sh' "printf '%s\\n' ${shown}" >/run/fake/systemctl; chmod +x /run/fake/systemctl`,
                ":",
            );
            const { units } = parseHostProbe(said, "10.0.0.1", "/var/lib/k0s");
            assert.equal(units.controller !== undefined, isFound, `${load} ${active}`);
        }
    });

    it("hash a managed file only if it was modified and still has the same size", () => {
        const sum = (text: string): string => createHash("sha256").update(text).digest("hex");
        const files = {
            "/srv/same": `${sum("never read")} 4 1700000000`,
            "/srv/touched": `${sum("b")} 4 1600000000`,
            "/srv/longer": `${sum("c")} 3 1700000000`,
            "/srv/gone": `${sum("d")} 4 1700000000`,
        };
        const { stdout: said } = runInNamespace(
            "probe",
            {
                ...{ DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "" },
                MARKER: "/etc/pulumi-mke/node.json",
            },
            `mkdir -p /srv /etc/pulumi-mke
            for name in same touched longer; do printf text >/srv/$name; touch -d @1700000000 /srv/$name; done
            chmod 0640 /srv/same; chmod 0644 /srv/touched /srv/longer
            cat >/etc/pulumi-mke/node.json <<'EOT'
${JSON.stringify({ ...marker("w1", "worker"), files }, undefined, 2)}
EOT`,
            ":",
        );
        const root = { owner: ["root", "0"], group: ["root", "0"] };
        assert.deepEqual(parseHostProbe(said, "10.0.0.1", "/var/lib/k0s").files, {
            "/srv/same": { sum: sum("never read"), mode: 0o640, ...root },
            "/srv/touched": { sum: sum("text"), mode: 0o644, ...root },
            "/srv/longer": { sum: "changed", mode: 0o644, ...root },
        });
    });

    it("run a user's command verbatim, without exposing it in the process list", () => {
        const run = (command: string): string[] =>
            runInNamespace("run-command", { COMMAND: command, LOCK_FILE: "/run/command.lock" }, ":", ":")
                .stdout.trimEnd()
                .split("\n");
        assert.deepEqual(run("echo out; echo 'to \"err\"' >&2; exit 3"), ["3", "out", 'to "err"']);
        assert.deepEqual(run("set -e\nfalse\necho never"), ["1"]);
        assert.deepEqual(run('false; echo "$NOT_SET."; cat'), ["0", "."]);
        assert.deepEqual(run("echo my password is x; echo fine"), ["0", "fine"]);
        assert.deepEqual(run("tr '\\0' ' ' </proc/$$/cmdline; : k3y"), ["0", "sh -s"]);
        assert.equal(run("if")[0], "2");
    });

    it("report the age of k0sctl's lock", () => {
        for (const [age, expected] of [
            [5, "laptop-123"],
            [40, undefined],
        ] as const) {
            const { stdout: said } = runInNamespace(
                "probe",
                { DATA_DIR: "/var/lib/k0s", K0S: "/usr/local/bin/k0s", KUBELET_ROOT_DIR: "", MARKER: "/none" },
                `mkdir -p /run/lock; echo laptop-123 >/run/lock/k0sctl; touch -d '${age} seconds ago' /run/lock/k0sctl`,
                ":",
            );
            assert.equal(parseHostProbe(said, "10.0.0.1", "/var/lib/k0s").k0sctlLock?.holder, expected, said);
        }
    });
});
