import type { Host } from "../adapters/host";
import { machineOf } from "../adapters/host/machine";
import { type Deadline, waitFor } from "../basics/deadline";
import { type KnownController, mayAbandon, planLoneStart } from "../decide/plans/lone-controller";
import { isRefusal } from "../decide/plans/refusal";
import { defined } from "../basics/defined";
import { reasonOf, RefusedError } from "../basics/errors";
import { LoneControllerError } from "../cluster/no-helper";
import { milestone, stage, type Staged } from "../stages/stage";
import { COMMAND_SECONDS } from "../stages/timing";
import { logOf, type Node, openSession, openTarget, probeTarget } from "./session";

/** What to do about the only controller while its API is down. `abandon`: it cannot start, and the program allows giving it up. */
export type LonePlan =
    | { readonly kind: "start"; readonly run: () => Promise<undefined> }
    | { readonly kind: "abandon" | "refuse"; readonly error: RefusedError };

/** k0s is started only if that is proven safe. No lock is taken, because the lock lives in the cluster that is down. */
export async function decideAlone(node: Node, known: KnownController, error: LoneControllerError): Promise<LonePlan> {
    const { inputs } = node;
    const log = logOf(inputs);
    const target = openTarget(node);
    const host = await probeTarget(target, node);
    const plan = planLoneStart(host, known);
    if (isRefusal(plan)) {
        const refusal = new RefusedError({
            ...error.details,
            what: `${error.details.what}; it is not started: ${plan.what}`,
            advice: plan.advice ?? error.details.advice,
            ...defined({ topic: plan.topic }),
        });
        return { kind: mayAbandon(inputs, plan) ? "abandon" : "refuse", error: refusal };
    }
    const run = async (): Promise<undefined> => {
        if (plan.kind === "start") await startWithoutLock({ inputs, log }, target.onMachine(machineOf(host)));
        await waitUntilUsable({ inputs, log }, node);
    };
    return { kind: "start", run };
}

const startWithoutLock = milestone(
    "starting k0s",
    COMMAND_SECONDS,
    async (_: Staged, machine: Host, deadline: Deadline) => {
        await machine.service("enable", "controller", deadline);
        await machine.service("start", "controller", deadline);
    },
);

const waitUntilUsable = stage(
    "waiting for k0s",
    ({ timeouts }) => timeouts.api,
    async (_: Staged, node: Node, deadline: Deadline) => {
        await waitFor<true>({
            stage: "waiting for k0s",
            host: node.inputs.host,
            deadline,
            look: async () => {
                try {
                    (await openSession(node, [], "read")).close();
                    return { done: true };
                } catch (error) {
                    if (error instanceof LoneControllerError) return { seen: reasonOf(error) };
                    throw error;
                }
            },
        });
    },
);
