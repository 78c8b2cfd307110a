import { readEnvList } from "../basics/env-list";
import { haveCommonAddress } from "../model/addresses";
import { parseReportedDrift } from "../model/drift";
import { hostsInRemoveCommand, REMOVE_UNREACHABLE_ENV } from "../model/program/intent";
import { asArray, type RawObject } from "../model/raw-object";
import type { NodeOutputs } from "./outputs";

/** True if a refresh has reported a ghost on this node, and the user runs the command that its drift names. */
export function permitsGhostRemoval({ reported = [] }: Pick<NodeOutputs, "reported">): boolean {
    return haveCommonAddress(reported.flatMap(hostsInRemoveCommand), readEnvList(REMOVE_UNREACHABLE_ENV));
}

/** Reported drift causes no update. With the permission, a ghost becomes drift that `diff` plans an update for. */
export function withGhostRemoval(stored: RawObject): RawObject {
    if (!permitsGhostRemoval({ reported: parseReportedDrift(stored) })) return stored;
    return {
        ...stored,
        drift: [...asArray(stored["drift"]), "a dead etcd member without a resource is due for removal"],
    };
}
