import type { KubeError } from "./errors";
import type { EvictionResult } from "./index";

/**
 * A denial is recognised by its message, because webhooks and policies choose their own status code (observed with
 * 1.36).
 */
const ADMISSION_DENIED = /^admission webhook .* denied the request|ValidatingAdmissionPolicy .* denied request/;

/** Interprets a failed eviction. Returns undefined if the caller should rethrow the error. */
export function classifyEvictionError({ code, reason, causes }: KubeError): EvictionResult | undefined {
    if (code === 404 || code === 409) return "gone";
    if (code === 429) return { blocked: describeBlockingBudgets(causes) ?? reason };
    // An Eviction cannot be created in a terminating namespace, but the namespace controller is about to delete the
    // pod.
    if (causes.some((cause) => cause.reason === "NamespaceTerminating"))
        return { failed: "its namespace is being deleted" };
    if (code >= 500 || ADMISSION_DENIED.test(reason)) return { failed: reason };
    return undefined;
}

/** Only the causes name the disruption budgets; the error's message does not. */
function describeBlockingBudgets(causes: KubeError["causes"]): string | undefined {
    const budgets = causes.filter(({ reason }) => reason === "DisruptionBudget");
    return budgets.length === 0 ? undefined : budgets.map(({ message }) => message ?? "").join(" ");
}
