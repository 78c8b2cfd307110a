/** The node inputs that a component's `machine` callback has returned. The SDK sends them as `intent.machine`. */
import { type Bag, bagOf, isBag, isMissing } from "../model/bag";

/**
 * Applies them to a new node, and to one that was created with them. Any other node stays as it is, because another name would replace it.
 * Pulumi checks a replacement without old inputs, so that counts as new. The node's own inputs take precedence.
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
    // A value that is unknown or invalid is passed on, for `check` to handle.
    return {
        ...news,
        ...Object.fromEntries(applied),
        ...(takesLabels && { labels: isBag(labels) ? { ...labels, ...own } : labels }),
    };
}
