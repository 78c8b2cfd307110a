import type { Requirement } from "../../model/selector";
import { Fields } from "./fields";
import type { BudgetStatus, DisruptionBudget } from "./index";

export function parseBudget(json: unknown): DisruptionBudget {
    const budget = Fields.of(json);
    const [metadata, spec, status] = [budget.inner("metadata"), budget.inner("spec"), budget.inner("status")];
    const isProcessed = (status.integer("observedGeneration") ?? 0) >= (metadata.integer("generation") ?? 1);
    return {
        namespace: metadata.needed("namespace"),
        name: metadata.needed("name"),
        selector: spec.has("selector") ? requirementsOf(spec.inner("selector")) : undefined,
        status: isProcessed ? statusOf(status) : undefined,
    };
}

function statusOf(status: Fields): BudgetStatus {
    const count = (name: keyof BudgetStatus): number => status.integer(name) ?? 0;
    return {
        disruptionsAllowed: count("disruptionsAllowed"),
        currentHealthy: count("currentHealthy"),
        desiredHealthy: count("desiredHealthy"),
        expectedPods: count("expectedPods"),
    };
}

/** The `matchLabels` and `matchExpressions` of a label selector or a node selector term, as one list. */
export function requirementsOf(selector: Fields): Requirement[] {
    const labels = Object.entries(selector.map("matchLabels"));
    return [
        ...labels.map(([key, value]) => ({ key, operator: "In", values: [value] })),
        ...selector
            .list("matchExpressions")
            .map((one) => ({ key: one.needed("key"), operator: one.needed("operator"), values: one.texts("values") })),
    ];
}
