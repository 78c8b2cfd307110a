/** Shifts the clock of the provider's process while it runs. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { promisify } from "node:util";

/** Debian's `libfaketime`. The dynamic loader expands `$LIB`. */
const LIBRARY = "/usr/$LIB/faketime/libfaketime.so.1";

/** Only the provider's clock can be shifted, because the lab's machines share the kernel's clock. */
export class Clock {
    constructor(private readonly file: string) {}

    /** Throws if the clock cannot be shifted. */
    async start(): Promise<void> {
        await this.set(3600);
        const env = { ...process.env, ...this.environment };
        const { stdout } = await promisify(execFile)("date", ["+%s"], { env });
        if (Number(stdout) < Date.now() / 1000 + 60) throw new Error("chaos needs Debian's package libfaketime");
        await this.set(0);
    }

    /** The environment of a process that must use this clock. */
    get environment(): Record<string, string> {
        return {
            LD_PRELOAD: LIBRARY,
            FAKETIME_TIMESTAMP_FILE: this.file,
            FAKETIME_CACHE_DURATION: "1",
            FAKETIME_DONT_FAKE_MONOTONIC: "1",
        };
    }

    /** Shifts the clock by this many seconds from the real time. */
    async set(offset: number): Promise<void> {
        await writeFile(this.file, `${offset < 0 ? "" : "+"}${offset}\n`);
    }
}
