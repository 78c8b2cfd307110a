/** Names a node's undeclared settings before any replacement is planned: in its adoption, and in `inspect`. */
import { checkOrWarn } from "../../basics/best-effort";
import { lackingSettingsWarning } from "../../decide/undeclared/describe";
import { findLacking } from "../../decide/undeclared/undeclared";
import type { LocalSetting } from "../../model/machine/local-settings";
import type { Operation } from "../operation";
import { commandDeadline } from "../timing";
import type { ReadableHost } from "./file-settings";
import { readJoinPredictor, readUndeclared } from "./survey";

/** Undefined if a fresh join with the node's inputs would lack nothing. */
export async function undeclaredWarning(operation: Operation, host: ReadableHost): Promise<string | undefined> {
    const lacking = await checkOrWarn(operation.log, "what a replacement would lack", readLacking(operation, host));
    if (lacking === undefined || lacking.length === 0) return undefined;
    return lackingSettingsWarning("a replacement would not get", lacking, "this node");
}

async function readLacking(operation: Operation, host: ReadableHost): Promise<LocalSetting[]> {
    const undeclared = await readUndeclared(operation, host, commandDeadline());
    if (undeclared.length === 0) return [];
    const predictJoin = await readJoinPredictor(operation, undeclared, commandDeadline());
    return findLacking(undeclared, predictJoin(operation.inputs));
}
