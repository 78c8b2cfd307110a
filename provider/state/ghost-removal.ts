import { readEnvList } from "../basics/env-list";
import { haveCommonAddress } from "../model/addresses";
import { carriedDrift } from "../model/drift";
import { REMOVE_UNREACHABLE_ENV } from "../model/program/intent";
import { type NodeOutputs, withAddedDrift } from "./outputs";

/** Reported drift causes no update. A ghost that the user permits removing becomes drift that does. */
export function withGhostRemoval(stored: NodeOutputs): NodeOutputs {
    return (stored.reported ?? []).reduce((outs, entry) => {
        if (entry.kind !== "ghost") return outs;
        const { subject, hosts, id } = entry;
        if (!haveCommonAddress(hosts.split(", "), readEnvList(REMOVE_UNREACHABLE_ENV))) return outs;
        const reported = outs.reported?.filter((other) => other !== entry);
        return withAddedDrift({ ...outs, reported }, carriedDrift({ kind: "ghost-removal", subject, hosts, id }));
    }, stored);
}
