import { messageOf } from "../basics/errors";
import { deepPrintable } from "../basics/text";
import type { NodeInputs } from "../model/inputs";
import { dryRunBootstrap } from "../operations/bootstrap/first-controller";
import { type HostReport, toRefusedResult, failedHostReport } from "./host-report";

/**
 * Reports what `bootstrap: true`, which creates a cluster on blank hosts, would do in a new stack. Returns undefined if
 * the cluster already exists or no host is a controller. The state "drift" means that `pulumi up` would change the
 * host.
 */
export async function inspectBootstrap(
    targets: readonly { readonly name: string; readonly inputs: NodeInputs }[],
    timeout: number,
): Promise<HostReport[] | undefined> {
    const firstController = targets.find(({ inputs }) => inputs.role !== "worker");
    if (firstController === undefined) return undefined;
    const timeouts = { ...firstController.inputs.timeouts, connect: timeout };
    const otherNodeInputs = targets.filter((target) => target !== firstController).map(({ inputs }) => inputs);
    const plan = await dryRunBootstrap({ ...firstController.inputs, timeouts }, otherNodeInputs).catch(
        (error: unknown) => ({ kind: "failed", error }) as const,
    );
    if (plan.kind === "exists") return undefined;
    return targets.map((target): HostReport => {
        const identity = { name: target.name, host: target.inputs.host, role: target.inputs.role };
        if (plan.kind === "failed") return failedHostReport(identity, messageOf(plan.error));
        if (plan.kind === "refuse")
            return deepPrintable({ ...identity, state: "refused", create: toRefusedResult(plan) });
        if (target === firstController) {
            const notes = [`creates a k0s ${plan.version} cluster, then finishes like a join`];
            return deepPrintable({
                ...identity,
                state: "drift",
                create: { does: "bootstrap", steps: plan.steps, notes },
            });
        }
        const notes = [`after ${firstController.name} has created the cluster`];
        return deepPrintable({ ...identity, state: "drift", create: { does: "join", steps: [], notes } });
    });
}
