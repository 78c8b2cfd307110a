import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readdirSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, it } from "mocha";
import { HostsFolder } from "../cli/command";
import { startSimulation } from "../world/sim";
import { root } from "../world/support/root";
import { blocksOf, commandsOf } from "./blocks";

const PAGE = "docs/backups.md";
const OLD = "archives/20200101T000000Z-c1-backup.tar.gz.age";

describe("the guide to scheduled backups", () => {
    it("has a job that writes an encrypted archive, prunes old ones and satisfies its check @long", async () => {
        const sim = await startSimulation({ speed: 200 });
        const folder = new HostsFolder();
        const shell = (command: string): Promise<unknown> =>
            promisify(execFile)("bash", ["-c", command], { cwd: folder.path });
        try {
            sim.addHost("c1", { address: "10.77.0.11" });
            sim.bootstrapController("c1");
            folder.write(sim, { controllers: ["10.77.0.11"] });
            for (const name of ["archives", "node_modules/.bin"]) mkdirSync(folder.file(name), { recursive: true });
            const launcher = `#!/bin/sh\nexec node '${join(root, "dist/cli/main.js")}' "$@"\n`;
            writeFileSync(folder.file("node_modules/.bin/pulumi-mke"), launcher, { mode: 0o755 });
            writeFileSync(folder.file("backup.sh"), blocksOf(PAGE, /^sh$/).join(""), { mode: 0o755 });
            writeFileSync(folder.file(OLD), "");
            utimesSync(folder.file(OLD), 0, 0);

            const commands = commandsOf(PAGE);
            await assert.rejects(shell(commands.at(-1) ?? ""), { code: 1 });
            for (const command of commands) await shell(command);
            assert.match(readdirSync(folder.file("archives")).join(), /^(?!2020)\w+-c1-backup\.tar\.gz\.age$/);
        } finally {
            folder.remove();
            await sim.close();
        }
    }).timeout("2m");
});
