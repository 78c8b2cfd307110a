/**
 * A component's `machine` callback creates a node's VM, and may return `nodeName`, `privateAddress` and `labels` for
 * it. The SDK passes these values to `check` in the property `intent.machine`.
 */
import { type Bag, bagOf, isBag, isMissing } from "../model/bag";

/**
 * Uses the `machine` callback's values as defaults for a new node, and for a node that was created with them. Other
 * existing nodes ignore them, because a changed `nodeName`, for example, would replace the node. A replacement counts
 * as new, because Pulumi checks it without old inputs.
 */
export function withMachineDefaults(olds: Bag, news: Bag): Bag {
    const { labels, ...machineValues } = bagOf(bagOf(news["intent"])["machine"]);
    // The stored inputs of every existing node include `owner`.
    const isNew = !("owner" in olds);
    const applicableDefaults = Object.entries(machineValues).filter(
        ([name]) => isMissing(news[name]) && (isNew || !isMissing(olds[name])),
    );
    const declaredLabels = news["labels"] ?? {};
    // A stored label that the callback returns and the program does not declare is taken to come from the callback.
    const hadMachineLabels = Object.keys(bagOf(labels)).some(
        (key) => key in bagOf(olds["labels"]) && !(key in bagOf(declaredLabels)),
    );
    const shouldApplyLabels =
        !isMissing(labels) && isBag(declaredLabels) && (isNew || hadMachineLabels || !isBag(labels));
    // If the callback's `labels` is unknown or not a map, pass it on unchanged for `check` to handle.
    return {
        ...news,
        ...Object.fromEntries(applicableDefaults),
        ...(shouldApplyLabels && { labels: isBag(labels) ? { ...labels, ...declaredLabels } : labels }),
    };
}
