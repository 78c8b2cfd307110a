/** Parses what the scheduler requires of a pod's Node. */
import type { SelectorRequirement } from "../../model/drains/selector";
import type { Placement, Resources, SpreadConstraint } from "../../model/drains/workloads";
import { labelRequirements, parseRequirement, parseSelectorRequirements } from "./budgets";
import type { JsonReader } from "./json-reader";

const REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution";
const EXPONENTS: Readonly<Record<string, number>> = { n: -3, u: -2, m: -1, k: 1, K: 1, M: 2, G: 3, T: 4, P: 5, E: 6 };

/** Parses a Kubernetes quantity, such as `100m` or `2Gi`. */
export function parseQuantity(text: string): number {
    const [, digits = text, prefix = "", binary] = /^(.*\d)([numkKMGTPE])(i)?$/.exec(text) ?? [];
    return Number(digits) * (binary === undefined ? 1000 : 1024) ** (EXPONENTS[prefix] ?? 0);
}

export function parseResources(parent: JsonReader, field: string): Resources {
    return Object.fromEntries(parent.scalars(field).map(([name, quantity]) => [name, parseQuantity(quantity)]));
}

export function parseNodeTerms(nodeSelector: JsonReader): SelectorRequirement[][] {
    return nodeSelector
        .list("nodeSelectorTerms")
        .map((term) => [...parseSelectorRequirements(term), ...term.list("matchFields").map(parseRequirement)]);
}

export function parsePlacement(pod: JsonReader): Placement {
    const [metadata, spec] = [pod.object("metadata"), pod.object("spec")];
    const affinity = spec.object("affinity");
    // The scheduler's binding has no field manager, so a managed `nodeName` was set by the pod's creator.
    const setsNodeName = metadata
        .list("managedFields")
        .some((entry) => entry.object("fieldsV1").object("f:spec").has("f:nodeName"));
    const labels = {
        ...spec.stringMap("nodeSelector"),
        ...(setsNodeName && { "metadata.name": spec.string("nodeName") ?? "" }),
    };
    const always = labelRequirements(labels);
    const terms = parseNodeTerms(affinity.object("nodeAffinity").object(REQUIRED));
    return {
        nodeTerms: terms.length === 0 ? [always] : terms.map((term) => [...always, ...term]),
        antiAffinity: affinity
            .object("podAntiAffinity")
            .list(REQUIRED)
            .filter((term) => term.has("labelSelector"))
            .map((term) => ({
                topologyKey: term.requiredString("topologyKey"),
                selector: parseSelectorRequirements(term.object("labelSelector")),
            })),
        spread: spec.list("topologySpreadConstraints").map((one) => parseSpread(one, metadata.stringMap("labels"))),
        requests: parseRequests(spec),
    };
}

function parseSpread(constraint: JsonReader, labels: Readonly<Record<string, string>>): SpreadConstraint {
    const ownLabels = labelRequirements(labels).filter(({ key }) => constraint.strings("matchLabelKeys").includes(key));
    return {
        topologyKey: constraint.requiredString("topologyKey"),
        isRequired: constraint.string("whenUnsatisfiable") === "DoNotSchedule",
        maxSkew: constraint.integer("maxSkew") ?? 1,
        minDomains: constraint.integer("minDomains") ?? 1,
        selector: [...parseSelectorRequirements(constraint.object("labelSelector")), ...ownLabels],
        honorsAffinity: constraint.string("nodeAffinityPolicy") !== "Ignore",
        honorsTaints: constraint.string("nodeTaintsPolicy") === "Honor",
    };
}

/** An init container runs beside the sidecars that precede it. The pod's own requests replace those of its containers. */
function parseRequests(spec: JsonReader): Resources {
    const requestsOf = (owner: JsonReader): Resources => parseResources(owner.object("resources"), "requests");
    const add = (a: Resources, b: Resources): Resources => combine(a, b, (x, y) => x + y);
    let running: Resources = {};
    let peak: Resources = {};
    for (const container of spec.list("initContainers")) {
        const during = add(running, requestsOf(container));
        if (container.string("restartPolicy") === "Always") running = during;
        peak = combine(peak, during, Math.max);
    }
    running = spec.list("containers").map(requestsOf).reduce(add, running);
    return add({ ...combine(peak, running, Math.max), ...requestsOf(spec) }, parseResources(spec, "overhead"));
}

function combine(a: Resources, b: Resources, merge: (x: number, y: number) => number): Resources {
    return Object.fromEntries(Object.keys({ ...a, ...b }).map((name) => [name, merge(a[name] ?? 0, b[name] ?? 0)]));
}
