import type { KubeError } from "./errors";
import type { Eviction } from "./index";

/** A webhook's or a policy's own words; the code is theirs to choose (kube-apiserver 1.36, observed). */
const DENIED = /^admission webhook .* denied the request|ValidatingAdmissionPolicy .* denied request/;

/** What an answer to an eviction says that is no success; undefined: an error like any other. */
export function evictionIn({ code, reason, causes }: KubeError): Eviction | undefined {
    if (code === 404 || code === 409) return "gone";
    if (code === 429) return { blocked: budgetsIn(causes) ?? reason };
    // An Eviction cannot be created there, but the namespace controller is about to delete the pod.
    if (causes.some((cause) => cause.reason === "NamespaceTerminating"))
        return { failed: "its namespace is being deleted" };
    if (code >= 500 || DENIED.test(reason)) return { failed: reason };
    return undefined;
}

/** One sentence for each budget, with its name: the message itself names none. */
function budgetsIn(causes: KubeError["causes"]): string | undefined {
    const budgets = causes.filter(({ reason }) => reason === "DisruptionBudget");
    return budgets.length === 0 ? undefined : budgets.map(({ message }) => message ?? "").join(" ");
}
