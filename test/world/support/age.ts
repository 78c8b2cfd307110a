/** Decrypts age files, to check that standard tools can read encrypted backups. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "./server-process";
import { describeMissing } from "./prerequisites";

/** Decrypts a file with the age CLI. If a tool is missing, uses the age library and names the tool in `skipped`. */
export async function decryptWithAge(path: string, passphrase: string) {
    const skipped = describeMissing("age", "script");
    if (skipped === undefined) return { decrypted: decryptWithCli(path, passphrase), skipped };
    const { Decrypter } = await import("age-encryption");
    const decrypter = new Decrypter();
    decrypter.addPassphrase(passphrase);
    return { decrypted: Buffer.from(await decrypter.decrypt(readFileSync(path))), skipped };
}

/** age reads the passphrase from a terminal, which the `script` command provides. */
function decryptWithCli(path: string, passphrase: string): Buffer {
    const folder = temporaryFolder("mke-age");
    const outputFile = join(folder.path, "out");
    try {
        const run = spawnSync("script", ["-qec", `age -d -o ${outputFile} ${path}`, "/dev/null"], {
            input: `${passphrase}\n`,
            timeout: 60_000,
            encoding: "utf8",
        });
        if (!existsSync(outputFile)) throw new Error(`age could not decrypt ${path}: ${run.stdout}${run.stderr}`);
        return readFileSync(outputFile);
    } finally {
        folder.remove();
    }
}
