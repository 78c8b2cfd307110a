/** Checks the processes that k0s supervises on a controller (safety.md 39). */
import { redactComponentMessage } from "../../adapters/k0s/redact-values";
import { bestEffort, checkOrWarn } from "../../basics/best-effort";
import { type Deadline, type PollResult, waitFor } from "../../basics/deadline";
import { CommandError } from "../../basics/errors";
import { shortList } from "../../basics/text";
import { listComponentErrors } from "../../decide/host/k0s-log";
import { describeFailingProcess, findFailingProcesses } from "../../decide/host/processes";
import { acceptNodeAdvice } from "../../model/waivers";
import type { HostFacts, SupervisedProcess } from "../../model/host";
import { requireSettledSuccessor } from "../checks/new-host";
import { isHealthWaived } from "../node/node-host";
import type { HostOperation, Operation } from "../operation";
import { onlyIf, stage, withWarning, type Outcome } from "../stage";
import { commandDeadline } from "../timing";
import { sampleUntilLasting } from "../lasting";
import { reprobe, reprobeScope } from "../reprobe";

const STAGE = "checking the controller's processes";
/** Milliseconds. k0s starts these processes within seconds of its API server, which is ready by now. */
const START_TIMEOUT = 60_000;
/** The controller manager prints its usage, some 500 lines, each time that it rejects a flag. */
const LOG_LINES = 1500;

type Controller = Pick<HostOperation, "target" | "inputs" | "log" | "kind" | "nodeName" | "acceptedDegradedNodes">;

export const waitForProcesses = onlyIf(
    ({ kind }: Controller) => kind === "controller",
    stage(
        STAGE,
        ({ timeouts }) => timeouts.api,
        async (controller: Controller, stageDeadline: Deadline) => {
            const deadline = stageDeadline.within(START_TIMEOUT);
            const poll = async (): Promise<PollResult<Outcome>> => {
                const failing = findFailingProcesses(await reprobeScope(controller, "processes"));
                if (failing.length === 0) return { done: undefined };
                if (deadline.expired && isHealthWaived(controller))
                    return { done: withWarning(failing.map(describeFailingProcess).join("; ")) };
                if (deadline.expired) throw await failingProcessError(controller, failing);
                return { pendingReason: `${shortList(failing.map(({ name }) => name))} must stay running` };
            };
            return waitFor({
                stage: STAGE,
                host: controller.target.address,
                deadline: stageDeadline,
                poll,
                maxInterval: 2000,
            });
        },
    ),
);

async function failingProcessError(
    { target, inputs, nodeName }: Controller,
    failing: readonly SupervisedProcess[],
): Promise<CommandError> {
    const journal = (await bestEffort(target.journal("controller", LOG_LINES, commandDeadline()))) ?? "";
    const errors = listComponentErrors(
        journal,
        failing.map(({ name }) => name),
    );
    return new CommandError({
        stage: STAGE,
        host: target.address,
        what: failing.map(describeFailingProcess).join("; "),
        evidence: errors.map((line) => redactComponentMessage(line, inputs)),
        advice: [
            "Correct its arguments in `k0sConfig`; set one to `null` to remove it from k0s.yaml.",
            acceptNodeAdvice(nodeName),
        ],
        concern: "k0s-settings",
    });
}

/**
 * Before a controller is removed, its successors must still work; they may have joined in an earlier run. If none is
 * known, all controllers that stay take over, and are checked if SSH reaches them.
 */
export async function requireSuccessorProcesses(
    { handover, peers, inputs, machineFacts, log }: Operation,
    host: HostOperation | undefined,
): Promise<void> {
    // Removing a controller whose own processes fail loses nothing.
    if (machineFacts === undefined || (host !== undefined && (await keepsFailing(host)))) return;
    const controllers = peers.listControllers();
    const owners = [inputs, ...(handover?.successors ?? [])].map(({ owner }) => owner);
    const successors = controllers.filter((peer) => owners.includes(peer.inputs.owner));
    const probes =
        successors.length > 0
            ? successors.map((peer) => peer.open())
            : controllers.map((peer) => checkOrWarn(log, `the processes of ${peer.nodeName}`, peer.open()));
    for (const peer of await Promise.all(probes)) {
        if (peer === undefined) continue;
        if (findFailingProcesses(peer.hostFacts).length > 0) await waitForProcesses(peer);
        // If cloud-init has never ended on this machine either, it is no sign of a coming reboot.
        if (machineFacts.runsCloudInit !== true) await requireSettledSuccessor(peer);
    }
}

/** A process that has been restarted once also counts as failing for a few seconds, so the failure must last. */
async function keepsFailing(host: HostOperation): Promise<boolean> {
    const describeFailure = (facts: HostFacts): string | undefined =>
        findFailingProcesses(facts).map(describeFailingProcess)[0];
    if (describeFailure(host.hostFacts) === undefined) return false;
    const facts = await sampleUntilLasting({ stage: STAGE, isReversible: true }, () => reprobe(host), describeFailure);
    return describeFailure(facts) !== undefined;
}
