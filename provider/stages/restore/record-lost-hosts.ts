import type { Deadline } from "../../basics/deadline";
import { ownershipMarkerOf } from "../../decide/identity/identity";
import { withLostHosts } from "../../model/recovery/lost-hosts";
import type { HostContext } from "../operation";
import { nothingToDo, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { reprobe } from "../reprobe";

/**
 * When restoring a cluster from a backup, the user can declare hosts permanently lost, for example c2 and c3. The
 * Pulumi state still lists c2 and c3, so the next `pulumi up --refresh` would wait for their SSH timeouts.
 *
 * To avoid that wait, this step writes the lost addresses to the marker of a surviving host (`target`). The refresh
 * reads the addresses from that marker.
 */
export const recordLostHosts = stage(
    "recording the lost hosts",
    COMMAND_SECONDS,
    async ({ target, inputs }: HostContext, lostHosts: readonly string[], deadline: Deadline) => {
        if (lostHosts.length === 0) return nothingToDo("no host was declared gone");
        const marker = ownershipMarkerOf(await reprobe({ target, inputs }, deadline));
        if (marker === undefined) return nothingToDo("no resource owns the host");
        await target.writeMarker(withLostHosts(marker, lostHosts), deadline);
        return undefined;
    },
);
