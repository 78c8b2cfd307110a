/** Which scripts may run again after their connection has dropped. The first run may have completed, or may still go on. */
import { isReadOnlyScript, type ScriptName, type ScriptVariables } from "./script-protocol";

/** These compare the host with the wanted state, or replace a file atomically, so a second run changes nothing more. */
const CONVERGENT_SCRIPTS: ReadonlySet<ScriptName> = new Set([
    "write-file",
    "remove-files",
    "remove-material",
    "make-directories",
    "own-files",
    "selinux-label",
    "token-invalidate",
    "service",
    "unit",
] as const);

/** These create something under a new name. A result that got lost expires, or is removed by the next run of the script. */
const CREATING_SCRIPTS: ReadonlySet<ScriptName> = new Set(["token-create", "upload-begin", "backup"] as const);

export function isRepeatableScript(name: ScriptName, values: ScriptVariables): boolean {
    if (values["ACTION"] === "restart") return false;
    return isReadOnlyScript(name) || CONVERGENT_SCRIPTS.has(name) || CREATING_SCRIPTS.has(name);
}
