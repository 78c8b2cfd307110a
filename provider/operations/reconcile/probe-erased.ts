/** The one probe behind `erasedMembers` and `wipedNodes`: does a broken node's host respond, but without k0s? */
import type { HostView } from "../../adapters/host";
import { bestEffort } from "../../basics/best-effort";
import type { MkeError } from "../../basics/errors";
import { hasK0sState } from "../../decide/join/bootstrap";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { Run } from "../../run/run";
import { probeBriefly } from "./target";

/** A short timeout is safe, because nothing is concluded from a host that does not respond. */
export const PROBE_SECONDS = 5;

/**
 * Returns the host's facts if it has neither a k0s service nor k0s data. Never caches, because a member's removal needs
 * a fresh result under the lock.
 */
export async function probeErasedHost(
    run: Run,
    host: HostView,
    inputs: NodeInputs,
    onFailure?: (error: MkeError) => void,
): Promise<HostFacts | undefined> {
    if (run.unresponsiveHosts.has(host.address)) return undefined;
    const facts = await bestEffort(probeBriefly(host, inputs, PROBE_SECONDS), onFailure);
    return facts === undefined || hasK0sState(facts) ? undefined : facts;
}
