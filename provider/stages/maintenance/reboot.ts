import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { NO_ACCESS, reasonOf, recover, UNOBSERVED, UNREACHABLE, withoutLocation } from "../../basics/errors";
import type { HostOperation } from "../operation";
import { stageValue, loggedStage, onlyIf, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { requireStillStartable } from "../service/require-startable";
import { reprobeScope } from "../reprobe";
import { hostRefusal } from "../refusal";

const CHECK_STAGE = "checking whether a reboot is required";
const WAIT_STAGE = "waiting for the host to reboot";
/** Milliseconds to allow each command, which would otherwise hang if the host goes down while it runs. */
const ATTEMPT_TIMEOUT = 20_000;
/** A host that shuts down or boots may reject logins and fail commands. */
const BOOT_FAILURES = [...UNREACHABLE, ...NO_ACCESS, "timeout", "command-failed"] as const;
/** The check can be slow, because `needs-restarting` loads the package database. */
const REBOOT_CHECK_SECONDS = 300;

/**
 * Matches a maintenance command that may install `needs-restarting`, in which case the tool need not exist beforehand.
 */
const INSTALLS_REBOOT_TOOL = /needs-restarting|(dnf|yum)-utils|dnf5?-plugins/;

export const checkRebootTool = onlyIf(
    ({ inputs: { maintenance } }: HostOperation) =>
        maintenance?.reboot === "if-required" &&
        !maintenance.commands.some((command) => INSTALLS_REBOOT_TOOL.test(command)),
    stage(CHECK_STAGE, REBOOT_CHECK_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
        await isRebootRequired(operation, deadline);
    }),
);

export const decideReboot = loggedStage(
    CHECK_STAGE,
    REBOOT_CHECK_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        const isRequired = await isRebootRequired(operation, deadline);
        return stageValue(isRequired, isRequired ? "yes" : "no");
    },
);

async function isRebootRequired(operation: HostOperation, deadline: Deadline): Promise<boolean> {
    const isRequired = await operation.target.isRebootRequired(deadline);
    if (isRequired !== undefined) return isRequired;
    throw hostRefusal(operation, {
        stage: CHECK_STAGE,
        what: "the host has neither /run/reboot-required, needs-restarting nor zypper to report it",
        advice: 'Install dnf-plugins-core (with dnf5: dnf5-plugins), or set `maintenance.reboot` to "always" or "never".',
    });
}

/**
 * Requests the reboot. Connection errors are ignored, because the host may go down before the command's result arrives.
 * `waitForBoot` confirms the reboot by the new boot ID.
 */
export const rebootHost = stage("rebooting", COMMAND_SECONDS, async (operation: HostOperation, deadline: Deadline) => {
    const { target, kind, heldLock, log, clusterFacts } = operation;
    await requireStillStartable(operation);
    await target.service("enable", kind, deadline);
    await heldLock.assertHeld();
    if (kind === "controller" && clusterFacts.members.length <= 2)
        log.warn("the Kubernetes API is unavailable until this controller has rebooted");
    await recover(target.reboot(deadline.within(ATTEMPT_TIMEOUT)), UNOBSERVED, () => undefined);
});

export const waitForBoot = loggedStage(
    WAIT_STAGE,
    ({ maintenance }) => maintenance.rebootTimeout,
    (operation: HostOperation, deadline: Deadline) =>
        waitFor<string>({
            stage: WAIT_STAGE,
            host: operation.target.address,
            deadline,
            interval: 1000,
            advice: "Check the machine's console, or raise `maintenance.rebootTimeout`.",
            poll: () =>
                recover(checkBoot(operation, deadline.within(ATTEMPT_TIMEOUT)), BOOT_FAILURES, (error) => ({
                    pendingReason: withoutLocation(reasonOf(error), operation.target.address),
                })),
        }),
);

async function checkBoot(
    { target, inputs, hostFacts }: HostOperation,
    deadline: Deadline,
): Promise<PollResult<string>> {
    const { bootId } = await reprobeScope({ target, inputs }, "machine", deadline);
    if (bootId === undefined || bootId === hostFacts.bootId) return { pendingReason: "the host has not gone down yet" };
    return { done: `boot ID ${bootId}` };
}
