import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, it } from "mocha";
import { textLog } from "../../../provider/basics/log";
import type { Host } from "../../../provider/adapters/host";
import type { RunBackups } from "../../../provider/model/recovery/backups";
import type { BackupInputs } from "../../../provider/model/inputs";
import { backUpAfter, backUpBefore } from "../../../provider/stages/membership/backup";
import type { Operation } from "../../../provider/stages/operation";
import { cluster } from "../../decide/build";
import { buildOperation } from "../../world/support/fake-operation";
import { temporaryFolder } from "../../world/support/server-process";

const CONTENT = Buffer.from("archive");
const SHA256 = createHash("sha256").update(CONTENT).digest("hex");

interface Options {
    readonly helper?: Partial<Host>;
    readonly members?: readonly string[];
    readonly backup?: Partial<BackupInputs>;
}

/** Operations of one run. Each has its own helper object, which by default has every archive. */
class Run {
    readonly backups: RunBackups = {};
    readonly taken: string[] = [];
    readonly spared: (string | undefined)[] = [];
    readonly lines: string[] = [];

    operation({ helper, members = ["c1", "c2", "c3"], backup }: Options = {}): Operation {
        const { operation } = buildOperation({
            cluster: cluster({}, [...members]),
            inputs: { backup: { skip: false, unencrypted: false, ...backup } },
            helper: {
                backUp: async ({ name, protectedArchive }) => {
                    this.taken.push(name);
                    this.spared.push(protectedArchive);
                    return {
                        path: `/backups/${name}`,
                        size: CONTENT.length,
                        sha256: SHA256,
                        missingFiles: [],
                        bundles: [],
                    };
                },
                sha256: async () => SHA256,
                openFile: async () => ({ size: CONTENT.length, content: Readable.from([CONTENT]) }),
                ...helper,
            },
        });
        return { ...operation, backups: this.backups, log: textLog((text) => void this.lines.push(text)) };
    }
}

describe("the backup after a membership change", () => {
    async function runAfterAdd(options?: Options): Promise<Run> {
        const run = new Run();
        await backUpAfter(run.operation(options), "add");
        run.taken.length = 0;
        return run;
    }

    it("serves as the backup before the run's next change, but not as the one after it", async () => {
        const run = await runAfterAdd();
        await backUpBefore(run.operation(), "remove");
        assert.match(run.lines.at(-1) ?? "", /reusing 10\.0\.0\.1:\/backups\/c3-after-add /);
        await backUpAfter(run.operation(), "remove");
        assert.deepEqual(run.taken, ["c3-after-remove"]);
    });

    for (const [reason, options] of [
        ["a member was replaced", { members: ["c1", "c2", "c4"] }],
        ["a member was added", { members: ["c1", "c2", "c3", "c4"] }],
        ["the helper does not have it", { helper: { sha256: async () => undefined } }],
        ["it is damaged", { helper: { sha256: async () => "00" } }],
    ] as const) {
        it(`is not reused if ${reason}`, async () => {
            const run = await runAfterAdd();
            await backUpBefore(run.operation(options), "add");
            assert.deepEqual(run.taken, ["c3-before-add"]);
        });
    }

    it("is not reused after two minutes, or if the clock went back", async () => {
        for (const age of [121_000, -60_000]) {
            const run = await runAfterAdd();
            assert.ok(run.backups.reusableBackup);
            run.backups.reusableBackup = { ...run.backups.reusableBackup, startedAt: Date.now() - age };
            await backUpBefore(run.operation(), "add");
            assert.deepEqual(run.taken, ["c3-before-add"]);
        }
    });

    it("does not replace a complete backup, and is not reused after one", async () => {
        for (const change of ["upgrade", "destroy"] as const) {
            const run = await runAfterAdd();
            await backUpBefore(run.operation(), change);
            await backUpBefore(run.operation(), "add");
            assert.equal(run.taken.length, 2);
        }
    });

    it("is reused from a local directory only for the same directory, while the file exists", async () => {
        const folder = temporaryFolder("reuse");
        const backup = { directory: join(folder.path, "backups"), unencrypted: true };
        try {
            const run = await runAfterAdd({ backup });
            await backUpBefore(run.operation({ backup }), "add");
            assert.equal(readdirSync(backup.directory).length, 1);
            rmSync(backup.directory, { recursive: true });
            await backUpBefore(run.operation({ backup }), "add");
            assert.equal(readdirSync(backup.directory).length, 1);

            const hosted = await runAfterAdd();
            await backUpBefore(hosted.operation({ backup }), "remove");
            assert.deepEqual(hosted.taken, ["c3-before-remove"]);
        } finally {
            folder.remove();
        }
    });

    it("covers the joins of a run that created the cluster, but no removal", async () => {
        const run = await runAfterAdd({ members: ["c1"] });
        await backUpBefore(run.operation(), "add");
        await backUpAfter(run.operation(), "add");
        await backUpBefore(run.operation(), "remove");
        assert.deepEqual(run.taken, ["c3-before-remove"]);
    });

    it("does not cover joins just because a removal left one controller", async () => {
        const run = new Run();
        await backUpAfter(run.operation({ members: ["c1"] }), "remove");
        await backUpAfter(run.operation({ members: ["c1", "c2"] }), "add");
        assert.deepEqual(run.taken, ["c3-after-remove", "c3-after-add"]);
    });
});

describe("the first backup of a run", () => {
    const FIRST = "/backups/c3-before-add";

    it("is spared from pruning", async () => {
        const run = new Run();
        await backUpBefore(run.operation(), "add");
        await backUpBefore(run.operation(), "remove");
        await backUpAfter(run.operation(), "remove");
        assert.deepEqual(run.spared, [undefined, FIRST, FIRST]);
    });

    it("names the directory of the image bundles that lie beside it", async () => {
        const run = new Run();
        const stored = (path: string) => ({ path, size: CONTENT.length, sha256: SHA256 });
        const archive = { ...stored("/backups/first"), missingFiles: [], bundles: [stored("/backups/bundles/1.tar")] };
        await backUpBefore(run.operation({ helper: { backUp: async () => archive } }), "upgrade");
        assert.match(run.lines.join("\n"), /backups\/first .*copy \/backups\/bundles with it/);
    });
});
