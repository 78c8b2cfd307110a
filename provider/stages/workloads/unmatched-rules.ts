import type { Kube } from "../../adapters/kube";
import type { DrainInputs } from "../../model/inputs";
import { parseSelector } from "../../model/drains/selector";

/** Warnings for a dry run. A rule with a typing error would leave its application to a later rule. */
export async function describeUnmatchedRules(kube: Kube, { rules = [] }: DrainInputs): Promise<string[]> {
    const warnings: string[] = [];
    for (const [index, { namespace, selector }] of rules.entries()) {
        if (!namespace && !selector) continue;
        if (!(await kube.workloads.hasMatch(namespace || undefined, parseSelector(selector ?? "") ?? [])))
            warnings.push(`\`drain.rules[${index}]\` matches no pod and no claim in the cluster`);
    }
    return warnings;
}
