import assert from "node:assert/strict";
import { it } from "mocha";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { sha256Hex } from "../../../provider/basics/hash";
import { describeWithBothToolsets, runInNamespace } from "../../world/support/namespace";

/** A disk that accepts writes, and reports an error when a file is synced. */
const FAILING_SYNC = `mkdir -p /srv/disk
cat >/run/fake/sync <<'EOT'
#!/bin/sh
echo 'sync: Input/output error' >&2; exit 1
EOT
chmod +x /run/fake/sync
`;

/** Like the `sync` of uutils 0.12, it ignores its paths without `-d`. Flushing everything would wait for a dead NFS server. */
const UUTILS_SYNC = `mkdir -p /srv/disk
cat >/run/fake/sync <<'EOT'
#!/bin/sh
case $1 in
--version) echo 'sync (uutils coreutils) 0.12.0' ;;
-d) echo paths >>/srv/synced ;;
*) echo everything >>/srv/synced ;;
esac
EOT
chmod +x /run/fake/sync
`;

describeWithBothToolsets("the sync of uutils", () => {
    const file = { FILE: "/srv/disk/file", MODE: "0600", SIZE: "0" };
    for (const [script, values] of [
        ["write-file", { ...file, CONTENT: "" }],
        ["upload-finish", { ...file, TEMPORARY: "/srv/disk/old", OWNER: "0:0", NEW: "", SHA256: sha256Hex("") }],
        ["keep-copies", { FILES: "/srv/disk/old", PRESERVE_DIR: "/srv/disk" }],
    ] as const) {
        it(`flushes no other file system in ${script}`, () => {
            const prepare = `${UUTILS_SYNC} : >/srv/disk/old`;
            const { exitCode, seen } = runInNamespace(script, values, prepare, "sort -u /srv/synced");
            assert.deepEqual([exitCode, seen], [0, ["paths"]]);
        });
    }
});

describeWithBothToolsets("the syncs of a written file", () => {
    const LOGGING_SYNC = `mkdir -p /srv/disk
printf '%s\\n' '#!/bin/sh' 'echo "$* $(cat /srv/disk/file 2>/dev/null)" >>/srv/synced' >/run/fake/sync
chmod +x /run/fake/sync
`;
    /** Each call of `sync`, followed by the file's content at that time. */
    const listSyncs = (prepare: string): readonly string[] => {
        const values = { FILE: "/srv/disk/file", MODE: "0600", CONTENT: btoa("new"), SIZE: "3" };
        const inspect = "sed 's/[^ ]*pulumi-mke-file[^ ]*/temporary/; s/ $//' /srv/synced";
        return runInNamespace("write-file", values, LOGGING_SYNC + prepare, inspect).seen;
    };

    it("cover every directory that leads to a new file", () => {
        assert.deepEqual(listSyncs(""), ["--version", "-- / /srv", "-- temporary", "-- /srv/disk/ new"]);
    });

    it("cover only the content and the directory of a replaced file", () => {
        const expected = ["--version old", "-- temporary old", "-- /srv/disk/ new"];
        assert.deepEqual(listSyncs("printf old >/srv/disk/file"), expected);
    });
});

describeWithBothToolsets("a copy that cannot be synced to disk", () => {
    it("does not get the name of an upload", () => {
        const values = { TEMPORARY: "/srv/disk/.upload", FILE: "/srv/disk/file", MODE: "0600", OWNER: "0:0", NEW: "" };
        const { exitCode, seen } = runInNamespace(
            "upload-finish",
            { ...values, SIZE: "3", SHA256: sha256Hex("new") },
            `${FAILING_SYNC} printf new >/srv/disk/.upload`,
            "ls -A /srv/disk",
        );
        assert.deepEqual([exitCode, seen], [1, []]);
    });

    it("does not replace a file", () => {
        const values = { FILE: "/srv/disk/file", MODE: "0600", CONTENT: "", SIZE: "0" };
        const prepare = `${FAILING_SYNC} echo old >/srv/disk/file`;
        const { exitCode, seen } = runInNamespace("write-file", values, prepare, "cat /srv/disk/file");
        assert.deepEqual([exitCode, seen], [1, ["old"]]);
    });

    it("does not replace the etcd data of a fenced controller", () => {
        const member = "/var/lib/k0s/etcd/member";
        const prepare = `${FAILING_SYNC} mount -t tmpfs tmpfs /srv/disk; mkdir -p ${member}; echo db >${member}/db`;
        const values = { DATA_DIR: "/var/lib/k0s", DIRECTORY: "/srv/disk" };
        const { exitCode, seen } = runInNamespace("fence", values, prepare, `cat ${member}/db || true`);
        assert.deepEqual([exitCode, seen], [1, ["db"]]);
    });

    it("stops a reset, and does not replace the file that it preserves", () => {
        const prepare = `${FAILING_SYNC} mkdir -p /var/lib/pulumi-mke; mount -t tmpfs tmpfs /var/lib/pulumi-mke
            echo mine >/var/lib/k0s/notes`;
        const values = { K0S: "", ...resetScriptVariables({ dataDir: "/var/lib/k0s" }, "here") };
        const { stdout, seen } = runInNamespace("clean-up", values, prepare, "cat /var/lib/k0s/notes || true");
        assert.deepEqual(seen, ["mine"]);
        assert.match(stdout, /unpreservable[^]*Input\/output error/);
    });

    it("is not reported as the copy of a file that is about to be overwritten", () => {
        const values = { FILES: "/srv/file", PRESERVE_DIR: "/srv/disk" };
        const { exitCode, stdout } = runInNamespace("keep-copies", values, `${FAILING_SYNC} echo old >/srv/file`, "");
        assert.deepEqual([exitCode, stdout], [1, ""]);
    });
});
