/** Reads the recorded files in `test/world/fixtures`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./root";

/** Reads and parses a JSON fixture. */
export function jsonFixture(name: string): unknown {
    return JSON.parse(textFixture(name)) as unknown;
}

export function textFixture(name: string): string {
    return readFileSync(join(root, "test", "world", "fixtures", name), "utf8");
}
