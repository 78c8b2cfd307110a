import { summarizeDropIn } from "../adapters/k0s/containerd-config";
import { isLegacyDropIn } from "../decide/host/drop-ins";
import { objectOrEmpty, type RawObject, stringify } from "../model/raw-object";
import {
    CONVERT_DROP_IN_ADVICE,
    isContainerdDropIn,
    legacyDropInMessage,
    movesToContainerd2,
} from "../model/versions/upgrade";
import type { NodeOutputs } from "../state/outputs";
import { findNewTargetVersion, upgradeRefusedError } from "../state/pending-upgrade";

/** Refuses an upgrade to k0s 1.36 if `files` has a drop-in in containerd 1 format. No other diff loads the TOML parser. */
export async function requireConvertedDropIns(olds: NodeOutputs, news: RawObject): Promise<void> {
    const change = findNewTargetVersion(olds, news);
    if (change === undefined || news["role"] === "controller" || !movesToContainerd2(change.from, change.to)) return;
    for (const [path, file] of Object.entries(objectOrEmpty(news["files"]))) {
        if (!isContainerdDropIn(path)) continue;
        const summary = await summarizeDropIn(stringify(objectOrEmpty(file)["content"]));
        if (isLegacyDropIn(summary))
            throw upgradeRefusedError(olds, change, legacyDropInMessage(path), CONVERT_DROP_IN_ADVICE);
    }
}
