import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { renderJoinGuard } from "../../../provider/adapters/k0s/join-guard";
import { splitCommandLine } from "../../../provider/adapters/host/unit-command";

describe("the guard of a controller's first starts", () => {
    let dataDir = "";

    beforeEach(() => (dataDir = mkdtempSync(join(tmpdir(), "join $guard% "))));
    afterEach(() => rmSync(dataDir, { recursive: true }));

    /** As systemd reads the line. */
    function start(): { readonly status: number | null; readonly stderr: string } {
        const line = /^ExecStartPre=(.*)$/m.exec(renderJoinGuard(dataDir))?.[1] ?? "";
        const [program = "", ...args] = splitCommandLine(line).map((word) => word.replaceAll("$$", "$"));
        return spawnSync(program, args, { encoding: "utf8" });
    }

    function etcdHas(...files: readonly string[]): void {
        for (const folder of ["snap", "wal"]) mkdirSync(join(dataDir, "etcd/member", folder), { recursive: true });
        for (const file of files) writeFileSync(join(dataDir, "etcd/member", file), "");
    }

    it("lets k0s start if etcd's data is absent or complete", () => {
        assert.equal(start().status, 0);
        etcdHas("snap/db", "wal/0000000000000000-0000000000000000.wal");
        assert.equal(start().status, 0);
    });

    it("prevents the start after an incomplete etcd join", () => {
        etcdHas("snap/db");
        const { status, stderr } = start();
        assert.equal(status, 1);
        assert.match(stderr, /^etcd began to join here and never did/);
    });
});
