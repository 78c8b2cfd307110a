import assert from "node:assert/strict";
import { it } from "mocha";
import type { DirsToEmpty } from "../../../provider/adapters/host";
import type { ScriptName } from "../../../provider/adapters/host/script-protocol";
import { type ResetReport, extractResetReport } from "../../../provider/adapters/host/reset-report";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";
import { skipWithout } from "../../world/support/prerequisites";

const POD = "0b5e1c1e-7d3a-4c56-9f10-2a6c8e4d7b90";
const STORE = "/var/lib/pulumi-mke/preserved";

/** The worst case of `k0s reset`: it unmounts nothing and deletes through every mount. */
const CARELESS_K0S = `cat >/run/fake/k0s <<'END'
#!/bin/sh
echo "$@"
for arg; do case $arg in --*-dir=*) rm -rf "\${arg#*=}" 2>/dev/null ;; esac; done
rm -rf /run/k0s
END
chmod +x /run/fake/k0s`;

interface ResetSetup {
    readonly dirs?: Partial<DirsToEmpty>;
    /** Shell text that runs before the node's files are created. */
    readonly layout?: string;
    /** Shell text that runs afterwards. A volume is mounted at $V, below the kubelet directory $K. */
    readonly prepare?: string;
    /** Shell text whose output is returned as `seen`. Default: lists the node's credentials and pod mounts. */
    readonly check?: string;
}

/** Runs the script on a node with a mounted volume, and asserts that the volume's data survives. */
function run(
    script: ScriptName,
    scene: ResetSetup,
): { report: ResetReport; rest: string; seen: string[]; stderr: string } {
    const dirs = { dataDir: "/var/lib/k0s", ...scene.dirs };
    const { stdout, seen, stderr } = runInNamespace(
        script,
        { K0S: script === "reset" ? "/run/fake/k0s" : "", ...resetScriptVariables(dirs, "here") },
        `${CARELESS_K0S}
        ${scene.layout ?? ""}
        D='${dirs.dataDir}' K='${dirs.kubeletRootDir ?? `${dirs.dataDir}/kubelet`}'
        V="$K/pods/${POD}/volumes/a b"
        mkdir -p /srv/volume "$D" "$V" "$K/pki"
        touch "$D/kubelet.conf" "$K/pki/kubelet.key"
        echo precious >/srv/volume/file
        mount --bind /srv/volume "$V"
        ${scene.prepare ?? ""}`,
        `cat /srv/volume/file || echo lost
        ${scene.check ?? `find /srv /var/lib -name 'kubelet.*'; grep ${POD} /proc/self/mountinfo || true`}`,
    );
    assert.equal(seen[0], "precious");
    return { ...extractResetReport(stdout), seen: seen.slice(1), stderr };
}

const LINKED = "rmdir /var/lib/k0s; mkdir '/srv/my k0s'; ln -s '/srv/my k0s' /var/lib/k0s";
const SEPARATE = { kubeletRootDir: "/var/lib/kubelet" };
const SCENES: Readonly<Record<string, ResetSetup>> = {
    "the data directory is a symlink to a path with a space": { layout: LINKED },
    "a parent directory is a symlink": { dirs: { dataDir: "/var/lib/up/k0s" }, layout: "ln -s /srv /var/lib/up" },
    "the default kubelet directory is a symlink": { layout: "mkdir /srv/k; ln -s /srv/k /var/lib/k0s/kubelet" },
    "the default kubelet directory is a disk": {
        layout: "mkdir /srv/k /var/lib/k0s/kubelet; mount --bind /srv/k /var/lib/k0s/kubelet",
    },
    "a separate kubelet directory is a symlink": {
        dirs: SEPARATE,
        layout: "mkdir /srv/k; ln -s /srv/k /var/lib/kubelet",
    },
    "a separate kubelet directory is a disk": {
        dirs: SEPARATE,
        layout: "mkdir /srv/k /var/lib/kubelet; mount --bind /srv/k /var/lib/kubelet",
    },
    "mounts are stacked and hide each other": {
        prepare: `mount --bind /srv/volume "$V"; mount -t tmpfs tmpfs "$K/pods/${POD}"`,
    },
    "a mount is busy": { prepare: 'exec 8<"$V/file"' },
    "a mount point has a tab and a backslash in its name": {
        prepare: `mkdir "$V"'\t\\c'; mount --bind /srv/volume "$V"'\t\\c'`,
    },
    "a volume is mounted below the run directory": {
        prepare: "mkdir -p /run/k0s/v; mount --bind /srv/volume /run/k0s/v",
    },
};

for (const script of ["reset", "clean-up"] as const) {
    describeWithBothToolsets(`volume data and the ${script} script${script === "reset" ? "" : " @long"}`, () => {
        for (const [title, scene] of Object.entries(SCENES)) {
            it(`keeps the volume and deletes the credentials when ${title}`, () => {
                const { report, seen, stderr } = run(script, scene);
                assert.deepEqual([report, seen, stderr], [{}, [], ""]);
            });
        }

        it("leaves the host's own mounts alone when a pod has a shared recursive bind mount of them", () => {
            const prepare = `mkdir /srv/tree; mount -t tmpfs tmpfs /srv/tree; mount --make-shared /srv/tree
                mkdir /srv/tree/disk; mount --bind /srv/volume /srv/tree/disk; mount --rbind /srv/tree "$V"`;
            const { report, seen } = run(script, { prepare, check: "ls /srv/tree/disk" });
            assert.deepEqual([report, seen], [{}, ["file"]]);
        });

        it("detaches a hung mount", function () {
            // A FUSE mount without a server blocks every access, like NFS with a dead server.
            const hang = 'exec 9<>/dev/fuse; mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 hung "$V"';
            skipWithout(this, "FUSE");
            const { report, seen } = run(script, { layout: LINKED, prepare: hang });
            assert.deepEqual([report, seen], [{}, []]);
        });

        it("names a mount that it cannot remove, and deletes nothing", () => {
            // The second mount hides the volume's mount point from umount.
            const { report, rest, seen } = run(script, { layout: LINKED, prepare: 'mount --bind "$D" "$D"' });
            assert.deepEqual(report, { mounted: [`/srv/my k0s/kubelet/pods/${POD}/volumes/a b`] });
            assert.deepEqual([rest, seen.length], ["", 3]);
        });

        it("stops the containers of this node's pods without a kubelet, and no other process", () => {
            const start = (name: string, uid: string): string => `sleep 300 >/dev/null 2>&1 & ${name}=$!
                echo 0::/kubepods/pod${uid}/c >/run/${name}; mount --bind /run/${name} /proc/$!/cgroup`;
            const { seen } = run(script, {
                prepare: [start("a", POD), start("b", POD.replaceAll("-", "_")), start("c", "other")].join("\n"),
                check: "for pid in $a $b $c; do [ -e /proc/$pid/exe ] && echo runs || echo stopped; done",
            });
            assert.deepEqual(seen, ["stopped", "stopped", "runs"]);
        });

        it("leaves a symlinked data directory empty and usable", () => {
            const { seen } = run(script, { layout: LINKED, check: 'readlink "$D"; ls -A "$D/"' });
            assert.deepEqual(seen, ["/srv/my k0s"]);
        });

        it("reports disks and symlinks inside the data directory, and does not empty them", () => {
            const prepare = 'mkdir "$D/etcd"; mount --bind /srv/volume "$D/etcd"; ln -s /srv/volume "$D/images"';
            assert.deepEqual(run(script, { prepare }).report.untouched, [
                "the file system that was mounted at /var/lib/k0s/etcd",
                "/srv/volume (target of the symlink /var/lib/k0s/images)",
            ]);
        });

        it("preserves logs, keys and unknown files for root, and deletes disposable ones", () => {
            const inData = (...names: string[]): string[] => names.map((name) => `/var/lib/k0s/${name}`);
            const { report, seen } = run(script, {
                dirs: {
                    disposable: inData("token", "conf/oidc", "link/file"),
                    encryptionKeyFiles: inData("pki/key"),
                    logs: inData("pki/audit"),
                },
                layout: LINKED,
                prepare: `(cd "$D"; mkdir pki conf kubelet/csi; ln -s /srv/volume link
                    touch token conf/oidc conf/notes .hidden 'bin\ncontainerd' kubelet/csi/state
                    touch pki/key pki/ca.key pki/audit.log pki/audit-1.log)`,
                check: `ls -A "$D/"; cd ${STORE}/*; pwd; stat -c '%a %u' .; cd srv/*; find . ! -type d | LC_ALL=C sort`,
            });
            assert.deepEqual(seen, [
                ...[report.destination, "700 0", "./.hidden", "./bin", "./conf/notes", "./kubelet/csi/state", "./link"],
                ...["./pki/audit-1.log", "./pki/audit.log", "./pki/key", "containerd"],
            ]);
            assert.equal(report.preserved?.length, 8);
        });

        it("preserves a key outside the emptied directories, where a join may have written it", () => {
            const { seen } = run(script, {
                dirs: { encryptionKeyFiles: ["/srv/key"] },
                layout: LINKED,
                prepare: "echo secret > /srv/key",
                check: `cat ${STORE}/*/srv/key`,
            });
            assert.deepEqual(seen, ["secret"]);
        });
    });
}

describeWithBothToolsets("the reset script", () => {
    it("passes the resolved directories and the CRI socket to k0s", () => {
        const { rest } = run("reset", { layout: LINKED, dirs: { ...SEPARATE, criSocket: "remote:/run/cri.sock" } });
        assert.equal(
            rest,
            "0\nreset --data-dir=/srv/my k0s --kubelet-root-dir=/var/lib/kubelet --cri-socket=remote:/run/cri.sock",
        );
    });

    it("returns the exit code and output of a k0s that fails or is missing", () => {
        const { rest } = run("reset", { prepare: "echo 'echo Error >&2; exit 3' >>/run/fake/k0s" });
        assert.equal(rest, "3\nreset --data-dir=/var/lib/k0s\nError");
        assert.match(run("reset", { prepare: "rm /run/fake/k0s" }).rest, /^127\n/);
    });

    it("refuses a symlink to a system directory", () => {
        const { stderr } = run("reset", { layout: "rmdir /var/lib/k0s; ln -s /srv /var/lib/k0s" });
        assert.match(stderr, /refusing to clean \/srv: it belongs to the system/);
    });

    it("counts the etcd data that a restore keeps", () => {
        const prepare = `mkdir -p ${STORE} "$D/etcd/member"; mount -t tmpfs -o size=8k tmpfs ${STORE}
            head -c 65536 /dev/zero >"$D/etcd/member/db"`;
        assert.equal(run("check-reset", { prepare }).report.unpreservable, undefined);
        const { report } = run("check-reset", { prepare, dirs: { etcdData: "/var/lib/k0s/etcd/member" } });
        assert.match(report.unpreservable ?? "", /need \d+ KiB, .* has 8 KiB free/);
    });

    for (const [title, store, reason] of [
        ["is too small", `mkdir ${STORE}; mount -t tmpfs -o size=8k tmpfs ${STORE}`, /need 64 KiB, .* has 8 KiB free/],
        ["is read-only", `mkdir ${STORE}; mount -t tmpfs -o ro tmpfs ${STORE}`, /is read-only/],
        ["would be emptied", `ln -s "$K/pki" ${STORE}`, /inside a directory that the reset empties/],
    ] as const) {
        it(`deletes nothing if the place for preserved files ${title}, as the check predicts`, () => {
            for (const script of ["check-reset", "reset"] as const) {
                const { report, seen } = run(script, {
                    prepare: `mkdir /var/lib/pulumi-mke; ${store}; head -c 65536 /dev/zero >"$D/mine"`,
                    check: 'ls "$D"',
                });
                assert.match(report.unpreservable ?? "", reason);
                assert.deepEqual(seen, ["kubelet", "kubelet.conf", "mine"]);
            }
        });
    }
});
