import { readEnvList } from "../basics/env-list";
import { haveCommonAddress } from "../model/addresses";
import { parseRemovableGhost } from "../model/cluster-drift";
import { carriedDrift } from "../model/drift";
import { REMOVE_UNREACHABLE_ENV } from "../model/program/intent";
import { type NodeOutputs, withAddedDrift } from "./outputs";

/** Reported drift causes no update. A ghost that the user permits removing becomes drift that does. */
export function withGhostRemoval(stored: NodeOutputs): NodeOutputs {
    return (stored.reported ?? []).reduce((outs, message) => {
        const ghost = parseRemovableGhost(message);
        if (ghost === undefined || !haveCommonAddress(ghost.hosts, readEnvList(REMOVE_UNREACHABLE_ENV))) return outs;
        const reported = outs.reported?.filter((other) => other !== message);
        return withAddedDrift(
            { ...outs, reported },
            carriedDrift(`the dead etcd member ${ghost.label} is due for removal`),
        );
    }, stored);
}
