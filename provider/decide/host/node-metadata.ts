/**
 * Plans the write of the inputs `labels` and `annotations` to a Node. Two of the Node's own annotations record, for each
 * input, which keys pulumi-mke has set and which values the Node had before the program declared them. For example, an
 * administrator sets a label with kubectl, and the program then declares it. Reverting that commit keeps the label.
 */
import type { NodeObject } from "../../model/cluster";
import { parseJsonObject } from "../../model/raw-object";
import {
    ANNOTATIONS_ANNOTATION,
    FORMER_ANNOTATIONS_ANNOTATION,
    FORMER_LABELS_ANNOTATION,
    LABELS_ANNOTATION,
} from "./names";

export type MetadataInput = "labels" | "annotations";
export type MetadataValues = Readonly<Record<string, string>>;
export type MetadataInputs = Readonly<Partial<Record<MetadataInput, MetadataValues>>>;

type NodeMetadata = Pick<NodeObject, MetadataInput>;
/** In a merge patch, null deletes a key. */
type Patch = Readonly<Record<string, string | null>>;

const RECORDS = {
    labels: { managed: LABELS_ANNOTATION, former: FORMER_LABELS_ANNOTATION },
    annotations: { managed: ANNOTATIONS_ANNOTATION, former: FORMER_ANNOTATIONS_ANNOTATION },
} as const;

/** The keys that pulumi-mke has set. */
export function managedKeysOf(node: NodeMetadata | undefined, input: MetadataInput): string[] {
    return node?.annotations[RECORDS[input].managed]?.match(/[^,]+/g) ?? [];
}

/** The values that the Node had before the program declared their keys. */
export function formerValuesOf(node: NodeMetadata | undefined, input: MetadataInput): Map<string, string> {
    const entries = Object.entries(parseJsonObject(node?.annotations[RECORDS[input].former]));
    return new Map(entries.filter((entry): entry is [string, string] => typeof entry[1] === "string"));
}

/**
 * Returns the patch of the input's values, and that of the annotations that record them. Undefined if the program has
 * never declared a key. `previous` holds the keys that it has declared before, which a Node's record may lack: the
 * kubelet registers a Node with its labels.
 */
export function planMetadataChange(
    node: NodeMetadata | undefined,
    input: MetadataInput,
    { desired = {}, previous = {} }: Readonly<Record<"desired" | "previous", MetadataValues | undefined>>,
): Readonly<Record<"values" | "records", Patch>> | undefined {
    const [desiredKeys, oldKeys] = [Object.keys(desired), [...managedKeysOf(node, input), ...Object.keys(previous)]];
    if (desiredKeys.length + oldKeys.length === 0) return undefined;
    const recorded = formerValuesOf(node, input);
    const found = Object.entries(node?.[input] ?? {}).filter(
        ([key]) => desiredKeys.includes(key) && !oldKeys.includes(key),
    );
    // A dropped key keeps its entry until the next change, so that a repeated write does not delete the key.
    const former = new Map([...[...recorded].filter(([key]) => oldKeys.includes(key)), ...found]);
    const dropped = oldKeys.filter((key) => !desiredKeys.includes(key));
    const formerRecord = former.size === 0 ? null : JSON.stringify(Object.fromEntries(former));
    return {
        values: { ...Object.fromEntries(dropped.map((key) => [key, former.get(key) ?? null])), ...desired },
        records: {
            [RECORDS[input].managed]: desiredKeys.join(",") || null,
            ...(former.size + recorded.size > 0 && { [RECORDS[input].former]: formerRecord }),
        },
    };
}
