import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ScriptName } from "./script-protocol";

const RESET_LIBRARIES = ["lib-directories", "lib-preserve", "lib-release", "lib-sync"];
const COPY_LIBRARIES = ["lib-lock", "lib-volume", "lib-blocks", "lib-archive"];

/** The extra files of shell functions that a script needs, by script name. */
const LIBRARIES: Partial<Record<ScriptName, readonly string[]>> = {
    probe: ["lib-next-start", "lib-status"],
    "service-state": ["lib-status"],
    "check-reset": RESET_LIBRARIES,
    "stop-pods": RESET_LIBRARIES,
    reset: RESET_LIBRARIES,
    "clean-up": RESET_LIBRARIES,
    "volume-describe": ["lib-volume"],
    "volume-copy": COPY_LIBRARIES,
    "volume-send": COPY_LIBRARIES,
    "volume-receive": [...COPY_LIBRARIES, "lib-patch"],
    "write-file": ["lib-lock", "lib-sync"],
    "upload-finish": ["lib-sync"],
    "keep-copies": ["lib-sync"],
    backup: ["lib-sync"],
    fence: ["lib-sync"],
};

const cache = new Map<string, string>();
const bodyCache = new Map<ScriptName, string>();

/**
 * Assembles the shell script to run on a host from the files in `scripts/`. Each file documents its inputs and output.
 *
 * prelude.sh defines the functions that all scripts share, including `on_machine`. The call to `on_machine` aborts the
 * script if the host is no longer the machine that the operation was planned for.
 */
export function buildScriptBody(name: ScriptName): string {
    return bodyCache.getOrInsertComputed(name, () => {
        const libraries = (LIBRARIES[name] ?? []).map(loadScript);
        return [loadScript("prelude"), "on_machine", ...libraries, loadScript(name)].join("\n");
    });
}

export function loadScript(name: string): string {
    return cache.getOrInsertComputed(name, () => readFileSync(join(__dirname, "scripts", `${name}.sh`), "utf8"));
}
