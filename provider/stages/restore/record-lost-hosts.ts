import type { Deadline } from "../../basics/deadline";
import { ownershipMarkerOf } from "../../decide/state/identity";
import { withLostHosts } from "../../model/lost-hosts";
import type { HostContext } from "../operation";
import { nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";

/**
 * Records on this host which hosts the user has declared permanently lost, so that the next `pulumi up --refresh` does
 * not wait for them.
 */
export const recordLostHosts = stage(
    "recording the lost hosts",
    COMMAND_SECONDS,
    async ({ target, inputs }: HostContext, lostHosts: readonly string[], deadline: Deadline) => {
        if (lostHosts.length === 0) return nothingToDo("no host was declared gone");
        const paths = { dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath };
        const marker = ownershipMarkerOf(await target.probe(paths, deadline));
        if (marker === undefined) return nothingToDo("no resource owns the host");
        await target.writeMarker(withLostHosts(marker, lostHosts), deadline);
        return undefined;
    },
);
