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
    const { labels, ...others } = bagOf(bagOf(news["intent"])["machine"]);
    const isNew = !("owner" in olds);
    const applied = Object.entries(others).filter(
        ([name]) => isMissing(news[name]) && (isNew || !isMissing(olds[name])),
    );
    const own = news["labels"] ?? {};
    const hadLabels = Object.keys(bagOf(labels)).some((key) => key in bagOf(olds["labels"]) && !(key in bagOf(own)));
    const takesLabels = !isMissing(labels) && isBag(own) && (isNew || hadLabels || !isBag(labels));
    // If the callback's `labels` is unknown or not a map, pass it on unchanged for `check` to handle.
    return {
        ...news,
        ...Object.fromEntries(applied),
        ...(takesLabels && { labels: isBag(labels) ? { ...labels, ...own } : labels }),
    };
}
