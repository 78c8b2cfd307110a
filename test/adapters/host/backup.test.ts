import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "mocha";
import { parseBackupOutput } from "../../../provider/adapters/host/backup-script";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

const DIRECTORY = "/var/lib/pulumi-mke/backups";
const VALUES = {
    K0S: "/run/fake/k0s",
    DATA_DIR: "/var/lib/k0s",
    DIRECTORY,
    NAME: "c3-before-add",
    KEEP: "5",
    SPARE: "",
    FILES: "",
    BUNDLES: "omit",
    NEW_BUNDLES: "",
    MARKER: "/run/marker",
};

/** A controller whose k0s writes what is in /run/content, and says how it was asked. */
const CONTROLLER = `
mkdir -p /run/k0s /run/content/pki /etc/k0s /var/lib/k0s/etcd/member/snap ${DIRECTORY}
echo 'spec: {}' >/etc/k0s/k0s.yaml
printf 'spec:\\n  k0sVars:\\n    StartupConfigPath: /etc/k0s/k0s.yaml\\n' >/run/k0s/k0s.yaml
echo snapshot >/run/content/etcd-snapshot.db; echo key >/run/content/pki/ca.key; cp /etc/k0s/k0s.yaml /run/content
cat >/run/fake/k0s <<'END OF K0S'
#!/bin/sh
echo "$* in $TMPDIR, $(stat -c %a "$TMPDIR"), $(umask)" >/run/said
echo 'level=info msg="Starting backup"' >&2
cd /run/content && tar -cf - * | gzip
END OF K0S
chmod +x /run/fake/k0s
`;

const k0s = (text: string): string => `cat >/run/fake/k0s <<'END OF K0S'\n#!/bin/sh\n${text}\nEND OF K0S`;
const LIST = `cd ${DIRECTORY}; ls -A`;
const OWN = /^\d{8}T\d{6}Z-c3-before-add\.tar\.gz$/;

function backUp(values: Partial<typeof VALUES>, prepare: string, look: string) {
    const { stdout: said, ...rest } = runInNamespace("backup", { ...VALUES, ...values }, CONTROLLER + prepare, look);
    return { ...rest, archive: parseBackupOutput(said) };
}

describeWithBothToolsets("the backup script", () => {
    it("stores a timestamped archive that only root can read, and leaves no other files", () => {
        const { archive, seen, stderr } = backUp(
            {},
            `rmdir -p ${DIRECTORY} 2>/dev/null || true`,
            `stat -c %a ${DIRECTORY} ${DIRECTORY}/*; ${LIST}; cat /run/said
            size=$(stat -c %s *); sum=$(sha256sum <"$(echo *)"); echo "$size \${sum%% *}"; tar -tzf *`,
        );
        assert.equal(stderr, "");
        const [directoryMode, mode, name = "", said, measured, ...content] = seen;
        assert.deepEqual([directoryMode, mode], ["700", "600"]);
        assert.match(name, OWN);
        assert.match(
            said ?? "",
            /^backup --data-dir=\/var\/lib\/k0s --save-path=- in \/var\/lib\/pulumi-mke\/backups\/\.unfinished-\d+, 700, 0077$/,
        );
        assert.deepEqual(archive && { ...archive, measured: `${archive.size} ${archive.sha256}` }, {
            path: `${DIRECTORY}/${name}`,
            size: archive?.size,
            sha256: archive?.sha256,
            missingFiles: [],
            bundles: [],
            measured,
        });
        const files = content.filter((entry) => !entry.endsWith("/"));
        assert.deepEqual(files, ["etcd-snapshot.db", "k0s.yaml", "pki/ca.key"]);
    });

    it("prepends the files that k0s.yaml refers to, with mode and owner, and reports missing ones", () => {
        const long = `/etc/k0s/${"long".repeat(30)}.yaml`;
        const files = ["/etc/k0s/keys/enc.yaml", "/etc/k0s/zeros", long, "/etc/none", "/etc/k0s", "/etc/../etc/passwd"];
        const { archive, seen } = backUp(
            { FILES: files.join("\n") },
            `mkdir -m 710 /etc/k0s/keys; echo secret >/run/enc; ln -s /run/enc /etc/k0s/keys/enc.yaml
            chown 1234:5678 /run/enc /etc/k0s/keys; chmod 640 /run/enc
            head -c 3000 /dev/zero >/etc/k0s/zeros; : >${long}; : >/etc/init.d/k0scontroller`,
            // The order of a restore: k0s reads to the end of the first archive, which must be that of the whole.
            `cd ${DIRECTORY}; tar -tzf * | grep -c etcd-snapshot.db; mkdir /run/out; cd /run/out
            tar -xzpf ${DIRECTORY}/* --no-overwrite-dir; ls pulumi-mke; cd pulumi-mke/files/etc/k0s
            stat -c '%n %a %u:%g' keys keys/enc.yaml; cat keys/enc.yaml; stat -c '%n %s' zeros long*`,
        );
        assert.deepEqual(archive?.missingFiles, ["/etc/none", "/etc/k0s", "/etc/../etc/passwd"]);
        assert.deepEqual(seen, [
            "1",
            "files",
            "k0scontroller",
            "keys 710 1234:5678",
            "keys/enc.yaml 640 1234:5678",
            "secret",
            "zeros 3000",
            `${"long".repeat(30)}.yaml 0`,
        ]);
    });

    it("archives files at each of tar's name length limits", () => {
        const files = Array.from({ length: 12 }, (_, index) => `/etc/k0s/${"n".repeat(70 + index)}`);
        const { exitCode, seen } = backUp(
            { FILES: files.join("\n") },
            files.map((file) => `head -c 512 /dev/zero >${file}`).join("\n"),
            `cd ${DIRECTORY}; tar -tzf * | grep -c -e nnnn -e etcd-snapshot.db`,
        );
        assert.deepEqual([exitCode, seen], [0, [String(files.length + 1)]]);
    });

    it("keeps its five latest archives, and ignores unrelated files", () => {
        const old = [1, 2, 3, 4, 5, 6].map((day) => `2026010${day}T000000Z-c${day}-after-remove.tar.gz`);
        const others = ["20250101T000000Z-mine.tar.gz", "k0s_backup_2025.tar.gz", "notes"];
        const { seen } = backUp({}, `cd ${DIRECTORY}; touch ${[...old, ...others].join(" ")}; cd /`, LIST);
        const kept = seen.filter((name) => !OWN.test(name));
        assert.deepEqual(kept, [others[0], ...old.slice(2), ...others.slice(1)].sort());
        assert.equal(seen.length - kept.length, 1);
    });

    it("spares the named archive when it prunes older ones", () => {
        const old = [1, 2, 3, 4, 5, 6].map((day) => `2026010${day}T000000Z-c${day}-after-remove.tar.gz`);
        const { seen } = backUp(
            { SPARE: `${DIRECTORY}/${old[0]}` },
            `cd ${DIRECTORY}; touch ${old.join(" ")}; cd /`,
            LIST,
        );
        assert.deepEqual(
            seen.filter((name) => !OWN.test(name)),
            [old[0], ...old.slice(2)],
        );
    });

    it("never overwrites an archive with the same timestamp and name", () => {
        const name = "20260101T000000Z-c3-before-add.tar.gz";
        const { exitCode, stderr, seen } = backUp(
            {},
            `printf '#!/bin/sh\\necho 20260101T000000Z\\n' >/run/fake/date; chmod +x /run/fake/date
            echo first >${DIRECTORY}/${name}`,
            `${LIST}; cat ${DIRECTORY}/${name}`,
        );
        assert.equal(exitCode, 1);
        assert.match(stderr, /exists already/);
        assert.deepEqual(seen, [name, "first"]);
    });

    it("keeps the new archive even if the clock was set back", () => {
        const future = [1, 2, 3, 4, 5].map((day) => `2999010${day}T000000Z-c1-before-add.tar.gz`);
        const { archive, seen } = backUp({}, `cd ${DIRECTORY}; touch ${future.join(" ")}; cd /`, LIST);
        assert.ok(archive !== undefined && seen.includes(archive.path.slice(DIRECTORY.length + 1)));
        assert.equal(seen.length, 5);
    });

    it("names a download-only archive differently, and prunes nothing for it", () => {
        const old = [1, 2, 3, 4, 5, 6].map((day) => `2026010${day}T000000Z-c${day}-after-remove.tar.gz`);
        const { archive, seen } = backUp({ KEEP: "0" }, `cd ${DIRECTORY}; touch ${old.join(" ")}; cd /`, LIST);
        assert.match(archive?.path ?? "", /\/\.outgoing-\d+$/);
        assert.equal(seen.length, 7);
    });

    it("removes the leftovers of killed backups, but not the files of a running one", () => {
        const { seen } = backUp(
            {},
            `cd ${DIRECTORY}; mkdir .unfinished-99999999 .unfinished-$$; : >.unfinished-99999999/etcd-snapshot.db
            : >.outgoing-12; : >.pulumi-mke-upload-Ab12Cd; cd /`,
            `${LIST} | sed "s/-$$\\$/-ours/"`,
        );
        assert.deepEqual(
            seen.filter((name) => !OWN.test(name)),
            [".unfinished-ours"],
        );
    });

    it("leaves nothing behind if k0s fails, and reports its output", () => {
        const failing = k0s("echo start >$TMPDIR/etcd-snapshot.db; echo 'Error: etcd is gone' >&2; exit 3");
        const { exitCode, stderr, seen } = backUp({}, failing, LIST);
        assert.deepEqual([exitCode, stderr, seen], [3, "Error: etcd is gone\n", []]);
    });

    for (const [what, prepare, message] of [
        ["damaged", k0s("cd /run/content; tar -cf - * | gzip | head -c 150"), /the archive is damaged/],
        ["without the snapshot", "rm /run/content/etcd-snapshot.db", /the archive lacks etcd-snapshot\.db/],
        ["empty", k0s("exit 0"), /the archive lacks k0s\.yaml/],
    ] as const) {
        it(`rejects an archive that is ${what}`, () => {
            const { exitCode, stderr, seen } = backUp({}, prepare, LIST);
            assert.equal(exitCode, 1);
            assert.match(stderr, message);
            assert.deepEqual(seen, []);
        });
    }

    it("does not run k0s if disk space is insufficient", () => {
        const { exitCode, stderr, seen } = backUp(
            {},
            `mount -t tmpfs -o size=20m tmpfs ${DIRECTORY}; truncate -s 30M /var/lib/k0s/etcd/member/snap/db`,
            `${LIST}; ls /run/said 2>/dev/null || true`,
        );
        assert.equal(exitCode, 1);
        assert.equal(stderr, `${DIRECTORY} has 20 MiB of free space, and a backup may need 76 MiB\n`);
        assert.deepEqual(seen, []);
    });

    describe("with image bundles", () => {
        const IMAGES = "/var/lib/k0s/images";
        const BUNDLE = `${IMAGES}/air gap.tar`;
        const SUM = createHash("sha256").update("layers\n").digest("hex");
        const KNOWN = "a".repeat(64);
        /** Its k0s archives the images directory, and notes what the host's first process sees there meanwhile. */
        const WITH_BUNDLE = `mkdir -m 755 ${IMAGES}; echo layers >'${BUNDLE}'; touch -d @1000 '${BUNDLE}'
${k0s(`ls /proc/1/root${IMAGES} >/run/seen; cp -a ${IMAGES} /run/content; cd /run/content; tar -cf - * | gzip`)}
`;
        const RECORD = `tar -xzOf ${DIRECTORY}/*.gz pulumi-mke/image-bundles`;
        const BUNDLES = `tar -tzf ${DIRECTORY}/*.gz | grep image`;

        it("records their checksums instead of their content, while other processes still see them", () => {
            // On systemd hosts mounts propagate between namespaces by default.
            const prepare = `${WITH_BUNDLE}mount --make-rshared /`;
            const { seen } = backUp({}, prepare, `${BUNDLES}; ${RECORD}; cat /run/seen '${BUNDLE}'`);
            const record = `${SUM} 7 1000 ${BUNDLE}`;
            assert.deepEqual(seen, ["pulumi-mke/image-bundles", "images/", record, "air gap.tar", "layers"]);
        });

        it("reuses a checksum from the marker or the previous backup only if size and time still match", () => {
            const sumAfter = (prepare: string): string | undefined =>
                backUp({}, WITH_BUNDLE + prepare, RECORD).seen[0]?.split(" ")[0];
            const marker = (written: string): string =>
                `echo '${JSON.stringify({ files: { "/a": `${SUM} 7 1000`, [BUNDLE]: `${KNOWN} ${written}` } })}' >/run/marker`;
            assert.equal(sumAfter(marker("7 1000")), KNOWN);
            assert.equal(sumAfter(`echo '${KNOWN} 7 1000 ${BUNDLE}' >${DIRECTORY}/.image-bundles`), KNOWN);
            assert.equal(sumAfter(marker("7 999")), SUM);
            assert.equal(sumAfter(marker("8 1000")), SUM);
            const { seen } = backUp({}, WITH_BUNDLE, `cat ${DIRECTORY}/.image-bundles`);
            assert.deepEqual(seen, [`${SUM} 7 1000 ${BUNDLE}`]);
        });

        it("leaves out only the new bundles before an upgrade, unless they have changed since their upload", () => {
            const archived = (written: string): string[] => {
                const marker = JSON.stringify({ files: { [`${IMAGES}/new`]: `${KNOWN} ${written}` } });
                const prepare = `${WITH_BUNDLE}mount --make-rshared /; echo '${marker}' >/run/marker
(cd ${IMAGES}; mkdir more; echo 1 >new; echo 2 >.hidden; echo 3 >more/own; touch -d @1000 new)`;
                const show = `tar -xzOf ${DIRECTORY}/*.gz images/ | sort; cat /run/seen`;
                return [
                    ...backUp({ BUNDLES: "include", NEW_BUNDLES: `${"b".repeat(64)}\n${KNOWN}` }, prepare, show).seen,
                ];
            };
            const onHost = ["air gap.tar", "more", "new"];
            assert.deepEqual(archived("2 1000"), ["2", "3", "layers", ...onHost]);
            assert.deepEqual(archived("2 999"), ["1", "2", "3", "layers", ...onHost]);
        });

        it("copies the old bundles beside the archive, where overwriting the originals does not reach them", () => {
            const marker = JSON.stringify({ files: { [`${IMAGES}/new`]: `${KNOWN} 2 1000` } });
            const prepare = `${WITH_BUNDLE}echo '${marker}' >/run/marker; echo 1 >${IMAGES}/new; touch -d @1000 ${IMAGES}/new`;
            const copies = `${DIRECTORY}/bundles`;
            const { seen, archive } = backUp(
                { NEW_BUNDLES: KNOWN, BUNDLES: "copy" },
                prepare,
                `echo other >'${BUNDLE}'; ${BUNDLES}; ${RECORD}; cat ${copies}/*; stat -c %a ${copies} ${copies}/*`,
            );
            const record = `${SUM} 7 1000 ${BUNDLE}`;
            assert.deepEqual(seen, ["pulumi-mke/image-bundles", "images/", record, "layers", "700", "600"]);
            assert.deepEqual(archive?.bundles, [{ sha256: SUM, size: 7, path: `${copies}/${SUM}.tar` }]);
        });

        it("needs no free space for bundles that it omits", () => {
            const prepare = `${WITH_BUNDLE}mount -t tmpfs -o size=20m tmpfs ${DIRECTORY}; head -c 9000000 /dev/zero >'${BUNDLE}'`;
            assert.equal(backUp({}, prepare, ":").exitCode, 0);
            for (const values of [{ BUNDLES: "include" }, { BUNDLES: "copy" }])
                assert.match(backUp(values, prepare, ":").stderr, /free space, and a backup may need 24 MiB/);
        });

        it("needs no free space for a new bundle or for one that it has copied before, and replaces a damaged copy", () => {
            const sha256 = createHash("sha256").update(Buffer.alloc(15e6)).digest("hex");
            const path = `${DIRECTORY}/bundles/${sha256}.tar`;
            const copyWith = (mib: number, prepare: string, NEW_BUNDLES = "") => {
                const disk = `mount -t tmpfs -o size=${mib}m tmpfs ${DIRECTORY}; mkdir ${DIRECTORY}/bundles`;
                const large = `${WITH_BUNDLE}${disk}; head -c 15000000 /dev/zero >'${BUNDLE}'; ${prepare}`;
                return backUp({ BUNDLES: "copy", NEW_BUNDLES }, large, `stat -c %s ${path} || true`);
            };
            assert.match(copyWith(20, "").stderr, /of free space/);
            assert.deepEqual(copyWith(20, "", sha256).archive?.bundles, []);
            assert.deepEqual(copyWith(36, `cp '${BUNDLE}' ${path}`).archive?.bundles, [{ sha256, size: 15e6, path }]);
            assert.deepEqual(copyWith(36, `echo damage >${path}`).seen, ["15000000"]);
        });

        it("includes them on request, and if the host cannot create a mount namespace", () => {
            const complete = ["images/", "images/air gap.tar"];
            assert.deepEqual(backUp({ BUNDLES: "include" }, WITH_BUNDLE, BUNDLES).seen, complete);
            const denied = "printf '#!/bin/sh\\nexit 1\\n' >/run/fake/unshare; chmod +x /run/fake/unshare";
            for (const values of [{}, { BUNDLES: "copy" }])
                assert.deepEqual(backUp(values, WITH_BUNDLE + denied, BUNDLES).seen, complete);
        });
    });

    it("adds a differently named configuration file as k0s.yaml, and fails if it is missing", () => {
        const renamed = `sed -i s/k0s.yaml/mine.yaml/ /run/k0s/k0s.yaml; mv /etc/k0s/k0s.yaml /etc/k0s/mine.yaml
            mv /run/content/k0s.yaml /run/content/mine.yaml; `;
        const { seen } = backUp({}, renamed, `cd ${DIRECTORY}; tar -xzOf * k0s.yaml`);
        assert.deepEqual(seen, ["spec: {}"]);
        const { exitCode, stderr } = backUp({}, "rm /etc/k0s/k0s.yaml", ":");
        assert.equal(exitCode, 1);
        assert.match(stderr, /^there is no \/etc\/k0s\/k0s\.yaml, and `k0s backup` needs it/);
    });
});
