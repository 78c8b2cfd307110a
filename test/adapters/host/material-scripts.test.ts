import assert from "node:assert/strict";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

/** A `semanage` with its local rules in a file, as `fcontext -l -C -n` and `fcontext -E` show them (3.4). */
const SEMANAGE = `cat >/run/fake/semanage <<'END OF SEMANAGE'
#!/bin/sh
touch /run/rules
case "$*" in
'fcontext -l -C -n') cat /run/rules ;;
import) cat >>/run/imported
    ! grep -q nonsense_t /run/imported || { echo 'ValueError: Type nonsense_t is invalid, must be a file or device type' >&2; exit 1; } ;;
*) exit 2 ;;
esac
END OF SEMANAGE
printf '#!/bin/sh\\necho "$@" >>/run/restored\\n' >/run/fake/restorecon
chmod +x /run/fake/semanage /run/fake/restorecon`;

const SYSTEMCTL = `mkdir -p /run/systemd/system
printf '#!/bin/sh\\ncase $1 in show) cat /run/load ;; *) echo "$@" >>/run/said ;; esac\\n' >/run/fake/systemctl
chmod +x /run/fake/systemctl`;

/** Parses flags as k0s does, and records an installation. */
const K0S = `cat >/run/fake/k0s <<'END OF K0S'
#!/bin/sh
shift 2
while [ $# -gt 0 ]; do
    case $1 in
    --) break ;;
    --debug) ;;
    --profile) shift ;;
    *) echo "Error: unknown flag: $1" >&2; exit 1 ;;
    esac
    shift
done
touch /run/installed
END OF K0S
chmod +x /run/fake/k0s`;

describeWithBothToolsets("the check of k0s's flags", () => {
    for (const [flags, said] of [
        [["--debug"], ""],
        [["--debug", "--typo"], "Error: unknown flag: --typo\n"],
        [["--profile"], ""],
        [["--"], ""],
    ] as const) {
        it(`installs nothing with ${flags.join(" ")}`, () => {
            const values = { K0S: "/run/fake/k0s", ROLE: "worker", FLAGS: flags.join("\n") };
            const answer = runInNamespace("check-flags", values, K0S, "ls /run/installed 2>/dev/null || true");
            assert.deepEqual([answer.exitCode, answer.stdout, answer.seen], [0, said, []]);
        });
    }
});

/** Like containerd, quotes the configuration both in its output and in its errors. */
const CONTAINERD = `cat >/run/fake/containerd <<'END OF CONTAINERD'
#!/bin/sh
content=$(cat "$(dirname "$2")/drop-in")
case $content in
syntax*) echo "containerd: failed to unmarshal TOML at row 2 column 9: $content" >&2; exit 1 ;;
type*) echo "containerd: Can't convert $content(string) to int" >&2; exit 1 ;;
esac
echo "$content"
END OF CONTAINERD
printf '#!/bin/sh\\nexit 1\\n' >/run/fake/broken
chmod +x /run/fake/containerd /run/fake/broken`;

describeWithBothToolsets("the check of a containerd drop-in", () => {
    for (const [binary, content, said] of [
        ["containerd", "valid hunter2", ""],
        ["containerd", "syntax hunter2", "rejected 2\n"],
        ["containerd", "type hunter2", "rejected \n"],
        ["broken", "valid hunter2", ""],
    ] as const) {
        it(`prints only the verdict of ${binary} on "${content}", and leaves no copy`, () => {
            const values = {
                CONTAINERD: `/run/fake/${binary}`,
                VERSION: "3",
                CONTENT: Buffer.from(content).toString("base64"),
            };
            const answer = runInNamespace("check-drop-in", values, CONTAINERD, "ls /run | grep drop-in || true");
            assert.deepEqual([answer.exitCode, answer.stdout, answer.stderr, answer.seen], [0, said, "", []]);
        });
    }
});

describeWithBothToolsets("the scripts for SELinux labels and services", () => {
    for (const [policy, contexts, isMissing] of [
        ["has container-selinux", "/usr/bin/runc -- system_u:object_r:container_runtime_exec_t:s0", false],
        ["lacks container-selinux", "/etc/.* system_u:object_r:etc_t:s0", true],
        ["has no file contexts", undefined, false],
    ] as const) {
        it(`report ${isMissing ? "a" : "no"} missing package if the policy ${policy}`, () => {
            const directory = "/etc/selinux/targeted/contexts/files";
            const prepare = `mount -t tmpfs tmpfs /sys/fs; mkdir -p /sys/fs/selinux ${directory}; echo 1 >/sys/fs/selinux/enforce
                ${contexts === undefined ? "" : `echo '${contexts}' >${directory}/file_contexts`}`;
            const values = { DATA_DIR: "/var/lib/k0s", K0S: "/none", KUBELET_ROOT_DIR: "", MARKER: "/etc/none" };
            const { exitCode, stdout, stderr } = runInNamespace("probe", values, prepare, ":");
            assert.equal(exitCode, 0, stderr);
            assert.match(stdout, /^selinux\tenforcing$/m);
            assert.equal(stdout.includes("selinux-policy\tmissing\n"), isMissing);
        });
    }

    it("read all locally added label rules", () => {
        const { exitCode, stdout: said } = runInNamespace(
            "selinux-rules",
            {},
            `${SEMANAGE}
            cat >/run/rules <<'END'
/etc/cni/.*                                        all files          system_u:object_r:container_file_t:s0
/srv/a b(/.*)?                                     all files          system_u:object_r:etc_t:s0
/srv/dir                                           directory          system_u:object_r:etc_t:s0
END`,
            ":",
        );
        assert.equal(exitCode, 0);
        assert.equal(said, "container_file_t /etc/cni/.*\netc_t /srv/a b(/.*)?\n");
    });

    it("name the package where semanage is missing", () => {
        const { exitCode, stderr } = runInNamespace("selinux-rules", {}, "PATH=/usr/bin:/bin", ":");
        assert.equal(exitCode, 1);
        assert.match(stderr, /install policycoreutils-python-utils/);
    });

    it("change rules in one transaction, and relabel only existing paths", () => {
        const CHANGES = "fcontext -a -f a -t container_file_t '/etc/cni/.*'\nfcontext -d -f a '/opt/cni/.*'";
        const { exitCode, seen } = runInNamespace(
            "selinux-label",
            { CHANGES, PATHS: "/etc/systemd\n/nowhere" },
            SEMANAGE,
            "cat /run/imported /run/restored",
        );
        assert.equal(exitCode, 0);
        assert.deepEqual(seen, [...CHANGES.split("\n"), "-R /etc/systemd"]);
    });

    it("name the package to install if the policy lacks a type", () => {
        const CHANGES = "fcontext -a -f a -t nonsense_t '/x'";
        const { exitCode, stderr } = runInNamespace("selinux-label", { CHANGES, PATHS: "/etc/systemd" }, SEMANAGE, ":");
        assert.equal(exitCode, 1);
        assert.match(stderr, /nonsense_t is invalid.*container-selinux/);
    });

    it("find the units that run a program, with their drop-ins, and no others", () => {
        const { stdout: said } = runInNamespace(
            "find-units",
            { PROGRAM: "/usr/local/bin/etcd-maintenance" },
            `${SYSTEMCTL}
            cd /etc/systemd/system; mkdir -p maintenance.service.d
            printf '[Service]\\nExecStart=-/usr/local/bin/etcd-maintenance serve\\n' >maintenance.service
            printf '[Service]\\nExecStart=/bin/echo /usr/local/bin/etcd-maintenance\\n' >mention.service
            printf '[Service]\\nExecStart=/usr/local/bin/etcd-maintenance-other\\n' >other.service
            : >maintenance.service.d/limits.conf; cd /`,
            ":",
        );
        assert.deepEqual(said.trim().split("\n"), [
            "/etc/systemd/system/maintenance.service",
            "/etc/systemd/system/maintenance.service.d/limits.conf",
        ]);
    });

    it("enable and start a unit, stop and disable it, and take an absent one as down", () => {
        const run = (ACTION: string, load: string): string[] =>
            runInNamespace(
                "unit",
                { ACTION, UNIT: "x.service" },
                `${SYSTEMCTL}; echo ${load} >/run/load; : >/run/said`,
                "cat /run/said",
            ).seen;
        assert.deepEqual(run("up", "loaded"), [
            "daemon-reload",
            "--no-ask-password enable x.service",
            "--no-ask-password restart x.service",
        ]);
        assert.deepEqual(run("down", "loaded"), [
            "--no-ask-password disable x.service",
            "--no-ask-password stop x.service",
        ]);
        assert.deepEqual(run("down", "not-found"), []);
    });
});

describeWithBothToolsets("the scripts for manifests", () => {
    const write = (...paths: string[]): string =>
        paths.map((path) => `mkdir -p "$(dirname '/run/${path}')"; echo '${path}' >'/run/${path}'`).join("\n");

    it("moves a staged tree into place, and removes obsolete files, empty stacks and earlier staging", () => {
        const staged = ["d/.s-2/.record", "d/.s-2/new/a b.yaml", "d/.s-2/old/.c.yaml", "d/.s-2/old/a.yaml"];
        const existing = ["d/m/.record", "d/m/old/a.yaml", "d/m/old/b.yaml", "d/m/gone/a.yaml", "d/.s-1/stale/a.yaml"];
        const values = { FROM: "/run/d/.s-2", DIRECTORY: "/run/d/m", FILES: "/run/d/m/gone/a.yaml" };
        const inspect = "cd /run/d; ls -A . m | xargs; cat m/.record m/new/* m/old/.c.yaml m/old/*";
        const { exitCode, seen } = runInNamespace("move-tree", values, write(...staged, ...existing), inspect);
        assert.deepEqual([exitCode, ...seen], [0, ".: m m: .record new old", ...staged, "d/m/old/b.yaml"]);
    });

    it("keeps copies in a directory that only root can read", () => {
        const values = { FILES: "/run/d/a b\n/run/d/e/f", PRESERVE_DIR: "/run/kept" };
        const inspect = "stat -c %a /run/kept/*; cat /run/kept/*/run/d/a* /run/kept/*/run/d/e/f /run/d/e/f";
        const { stdout, seen } = runInNamespace("keep-copies", values, write("d/a b", "d/e/f"), inspect);
        assert.match(stdout, /^\/run\/kept\/\S+$/);
        assert.deepEqual(seen, ["700", "d/a b", "d/e/f", "d/e/f"]);
    });
});
