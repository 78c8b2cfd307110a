/** Handles a new machine that accepts SSH connections while cloud-init or a hook is still configuring it. */
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { HostChangedError } from "../../basics/errors";
import { withExistingNodeName } from "../../decide/host/names";
import type { HostFacts } from "../../model/host";
import type { NodeInputs } from "../../model/inputs";
import type { HostOperation, Installation, Machine } from "../operation";
import { answer, milestone, withWarning } from "../stage";
import { commandDeadline } from "../timing";

const WAITING = "waiting for cloud-init";

/** Returns whether cloud-init has finished. A timeout only warns, because a user-data script may be waiting for k0s. */
export const waitForCloudInit = milestone(
    WAITING,
    ({ timeouts }) => timeouts.connect,
    async (machine: Machine, deadline: Deadline) => {
        const poll = async (): Promise<PollResult<boolean>> => {
            const isRunning = (await probeOf(machine)).runsCloudInit === true;
            return isRunning && !deadline.expired ? { seen: "it is still running" } : { done: !isRunning };
        };
        const hasFinished = await waitFor({
            stage: WAITING,
            host: machine.target.address,
            deadline,
            poll,
            interval: 2000,
        });
        return answer(hasFinished, hasFinished ? undefined : withWarning("it is still running; continuing without it"));
    },
);

/**
 * Throws `HostChangedError` if `hooks.beforeAdd` has renamed the host. That error restarts the join, so that the new
 * name is checked and locked.
 */
export async function followRename(machine: Machine & Pick<HostOperation, "mayRename">): Promise<void> {
    const { mayRename = false, inputs, hostFacts } = machine;
    if (!mayRename || inputs.hooks.beforeAdd.length === 0) return;
    const { hostName } = await probeOf(machine);
    if (hostName === hostFacts.hostName) return;
    throw new HostChangedError({
        stage: "running beforeAdd",
        host: inputs.host,
        what: `the host name has changed from ${hostFacts.hostName} to ${hostName}`,
        advice: "The hook must set the same name each time that it runs.",
    });
}

/**
 * Returns the inputs for installing the k0s service. If the host was renamed since the checks, they pin the Node name
 * that was checked.
 */
export async function withSettledName(operation: Installation): Promise<NodeInputs> {
    const { inputs, hostFacts, nodeName, log } = operation;
    const host = await probeOf(operation);
    const settled = withExistingNodeName(inputs, host, nodeName);
    if (settled !== inputs && host.hostName !== hostFacts.hostName) {
        const what = `the host was renamed to ${host.hostName} during the join, but its Node is called ${nodeName}`;
        log.warn(`${what}; set \`nodeName\` if a cloud provider needs the other name`);
    }
    return settled;
}

function probeOf({ target, inputs }: Machine): Promise<HostFacts> {
    return target.probe({ dataDir: inputs.dataDir, k0sPath: inputs.k0s.installPath }, commandDeadline());
}
