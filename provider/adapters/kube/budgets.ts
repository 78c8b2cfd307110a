import type { SelectorRequirement } from "../../model/drains/selector";
import { JsonReader } from "./json-reader";
import type { BudgetStatus, DisruptionBudget } from "./index";

export function parseBudget(json: unknown): DisruptionBudget {
    const budget = JsonReader.of(json);
    const [metadata, spec, status] = [budget.object("metadata"), budget.object("spec"), budget.object("status")];
    const isProcessed = (status.integer("observedGeneration") ?? 0) >= (metadata.integer("generation") ?? 1);
    return {
        namespace: metadata.requiredString("namespace"),
        name: metadata.requiredString("name"),
        selector: spec.has("selector") ? parseSelectorRequirements(spec.object("selector")) : undefined,
        status: isProcessed ? parseBudgetStatus(status) : undefined,
        ...(spec.string("unhealthyPodEvictionPolicy") === "AlwaysAllow" && { releasesUnhealthyPods: true }),
        ...(metadata.list("ownerReferences").length > 0 && { hasOwner: true }),
    };
}

function parseBudgetStatus(status: JsonReader): BudgetStatus {
    const count = (name: keyof BudgetStatus): number => status.integer(name) ?? 0;
    return {
        disruptionsAllowed: count("disruptionsAllowed"),
        currentHealthy: count("currentHealthy"),
        desiredHealthy: count("desiredHealthy"),
        expectedPods: count("expectedPods"),
    };
}

/** The `matchLabels` and `matchExpressions` of a label selector or a node selector term, as one list. */
export function parseSelectorRequirements(selector: JsonReader): SelectorRequirement[] {
    return [
        ...labelRequirements(selector.stringMap("matchLabels")),
        ...selector.list("matchExpressions").map(parseRequirement),
    ];
}

export function parseRequirement(expression: JsonReader): SelectorRequirement {
    return {
        key: expression.requiredString("key"),
        operator: expression.requiredString("operator"),
        values: expression.strings("values"),
    };
}

export function labelRequirements(labels: Readonly<Record<string, string>>): SelectorRequirement[] {
    return Object.entries(labels).map(([key, value]) => ({ key, operator: "In", values: [value] }));
}
