import assert from "node:assert/strict";
import { it } from "mocha";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const DATA_DIR = "/var/lib/k0s";
const WORK = "/var/lib/pulumi-mke/restoring";
const KEPT = "/var/lib/pulumi-mke/preserved";

/** A k0s that restores like the real one, etcd's data first, and then runs `end`. */
const k0s = (end: string): string => `
mkdir -p ${WORK}; echo archive >${WORK}/backup.tar.gz
cat >/run/fake/k0s <<'END OF K0S'
#!/bin/sh
echo "$*" >/run/stdout
data=\${2#--data-dir=}
mkdir -p "$data/etcd/member/snap" "$data/pki"; echo db >"$data/etcd/member/snap/db"
${end}
echo key >"$data/pki/ca.key"; chmod 640 "$data/pki/ca.key"
END OF K0S
chmod +x /run/fake/k0s
`;

describeWithBothToolsets("the script that restores a backup", () => {
    const values = { K0S: "/run/fake/k0s", DATA_DIR, ARCHIVE: `${WORK}/backup.tar.gz` };
    const FILES = `find ${DATA_DIR}/ /var/lib/pulumi-mke -type f 2>/dev/null | sort`;

    it("puts the keys and etcd's data in the data directory, and deletes the archive", () => {
        const leftover = `mkdir -p ${DATA_DIR}/etcd/.pulumi-mke-member; touch ${DATA_DIR}/etcd/.pulumi-mke-member/old`;
        const { seen, stderr } = runInNamespace(
            "restore",
            values,
            k0s("") + leftover,
            `${FILES}; stat -c %a ${DATA_DIR}/pki/ca.key; cat /run/stdout`,
        );
        assert.equal(stderr, "");
        assert.deepEqual(seen, [
            `${DATA_DIR}/etcd/member/snap/db`,
            `${DATA_DIR}/pki/ca.key`,
            "640",
            `restore --data-dir=${WORK}/data --config-out=${WORK}/k0s.yaml ${WORK}/backup.tar.gz`,
        ]);
    });

    it("leaves no etcd data if k0s fails halfway", () => {
        const { exitCode, seen } = runInNamespace("restore", values, k0s("exit 3"), FILES);
        assert.deepEqual([exitCode, seen], [3, []]);
    });

    it("never overwrites etcd data", () => {
        const existing = `mkdir -p ${DATA_DIR}/etcd/member/snap; echo newer >${DATA_DIR}/etcd/member/snap/db`;
        const { exitCode, seen } = runInNamespace(
            "restore",
            values,
            k0s("") + existing,
            `cat ${DATA_DIR}/etcd/member/snap/db`,
        );
        assert.deepEqual([exitCode, seen], [1, ["newer"]]);
    });
});

describeWithBothToolsets("the script that fences a controller", () => {
    const values = { DATA_DIR, DIRECTORY: KEPT };
    const SERVICE =
        "mkdir -p /etc/init.d /etc/k0s; echo unit >/etc/init.d/k0scontroller; echo config >/etc/k0s/k0s.yaml\n";

    it("removes the service, and keeps etcd's data and the keys for root alone, also from behind a symlink", () => {
        const data = `mkdir -p /run/disk/member/snap ${DATA_DIR}/pki; ln -s /run/disk ${DATA_DIR}/etcd
            echo db >/run/disk/member/snap/db; echo key >${DATA_DIR}/pki/ca.key`;
        const look = `ls -A /run/disk; ls /etc/init.d | grep k0s || true; cd ${KEPT}/*; pwd; stat -c %a .; cat member/snap/db pki/ca.key k0s.yaml k0scontroller`;
        const { stdout, seen, stderr } = runInNamespace("fence", values, SERVICE + data, look);
        assert.deepEqual([stderr, ...seen], ["", stdout, "700", "db", "key", "config", "unit"]);
    });

    it("only removes the service of a controller without etcd data", () => {
        const { exitCode, stdout, seen } = runInNamespace(
            "fence",
            values,
            SERVICE,
            `ls /etc/init.d ${KEPT} 2>/dev/null | grep 'k0s\\|etcd' || true`,
        );
        assert.deepEqual([exitCode, stdout, seen], [0, "", []]);
    });
});
