import { messageOf } from "../basics/errors";
import { allPrintable } from "../basics/text";
import type { NodeInputs } from "../model/inputs";
import { dryRunBootstrap } from "../operations/bootstrap/first-controller";
import { type HostReport, refusal, unknownHost } from "./host-report";

/**
 * Reports what `bootstrap: true` would do with these hosts in a new stack. Returns undefined if their cluster exists or
 * none is a controller.
 */
export async function inspectBootstrap(
    subjects: readonly { readonly name: string; readonly inputs: NodeInputs }[],
    timeout: number,
): Promise<HostReport[] | undefined> {
    const first = subjects.find(({ inputs }) => inputs.role !== "worker");
    if (first === undefined) return undefined;
    const timeouts = { ...first.inputs.timeouts, connect: timeout };
    const others = subjects.filter((subject) => subject !== first).map(({ inputs }) => inputs);
    const plan = await dryRunBootstrap({ ...first.inputs, timeouts }, others).catch(
        (error: unknown) => ({ kind: "failed", error }) as const,
    );
    if (plan.kind === "exists") return undefined;
    return subjects.map((subject): HostReport => {
        const described = { name: subject.name, host: subject.inputs.host, role: subject.inputs.role };
        if (plan.kind === "failed") return unknownHost(described, messageOf(plan.error));
        if (plan.kind === "refuse") return allPrintable({ ...described, state: "refused", create: refusal(plan) });
        const create =
            subject === first
                ? {
                      does: "bootstrap",
                      steps: plan.steps,
                      notes: [`creates a k0s ${plan.version} cluster, then finishes like a join`],
                  }
                : { does: "join", steps: [], notes: [`after ${first.name} has created the cluster`] };
        return allPrintable({ ...described, state: "drift", create });
    });
}
