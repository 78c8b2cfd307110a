/** Recognises the deployment tool that applies an object, by the marks that each tool leaves in the metadata. */
import type { VolumeManager } from "../../model/drains/workloads";
import type { JsonReader } from "./json-reader";

/** Helm is last, because the others also apply rendered charts, which have Helm's label. */
const MARKS: readonly (readonly [VolumeManager, RegExp])[] = [
    ["Argo CD", /^argocd(-(application-)?controller|\.argoproj\.io\/(tracking-id|instance))$/],
    ["Pulumi", /^pulumi($|\.com\/|-(resource-)?kubernetes)/],
    ["Helm", /^(helm|meta\.helm\.sh\/release-name)$/i],
];

export function parseManager(metadata: JsonReader): VolumeManager | undefined {
    const labels = metadata.stringMap("labels");
    const marks = [
        ...Object.keys({ ...labels, ...metadata.stringMap("annotations") }),
        labels["app.kubernetes.io/managed-by"] ?? "",
        ...metadata.list("managedFields").map((entry) => entry.string("manager") ?? ""),
    ];
    return MARKS.find(([, pattern]) => marks.some((mark) => pattern.test(mark)))?.[0];
}
