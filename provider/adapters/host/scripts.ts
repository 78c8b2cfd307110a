import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { ScriptName } from "./script-protocol";

const RESET_LIBRARIES = ["lib-directories", "lib-preserve", "lib-release"];

/** Functions that only some scripts need, and that are sent only with those. */
const LIBRARIES: Partial<Record<ScriptName, readonly string[]>> = {
    "check-reset": RESET_LIBRARIES,
    reset: RESET_LIBRARIES,
    "clean-up": RESET_LIBRARIES,
};

const cache = new Map<string, string>();

/**
 * Assembles a script: the prelude, the check that the host is still the expected machine, its libraries and its own
 * text. Each file in `scripts/` documents its inputs and output.
 */
export function buildScriptBody(name: ScriptName): string {
    return [loadScript("prelude"), "on_machine", ...(LIBRARIES[name] ?? []).map(loadScript), loadScript(name)].join(
        "\n",
    );
}

function loadScript(name: string): string {
    const cached = cache.get(name);
    if (cached !== undefined) return cached;
    const text = readFileSync(join(__dirname, "scripts", `${name}.sh`), "utf8");
    cache.set(name, text);
    return text;
}
