/** Reads the state of what k0s's leader deploys from its configuration. */
import { parseGoDuration } from "../../basics/go-duration";
import { sha256Hex } from "../../basics/hash";
import type { ClusterDns, SystemRollout } from "../../model/checks/system-pods";
import { JsonReader } from "./json-reader";
import type { CustomKind, KubeRequester } from "./requester";

/** k0s sets this label on the objects that it applies from its manifests. It is unrelated to Pulumi stacks. */
export const STACK_LABEL = "k0s.k0sproject.io/stack";
/** Marks a protected Chart object; see helm.ts. Its value is the release's namespace. */
export const TAKEOVER_ANNOTATION = "pulumi-mke/takeover";
export const CHARTS: CustomKind = { group: "helm.k0sproject.io", version: "v1beta1", plural: "charts" };
/** k0s's own workloads are in this namespace. Those in other namespaces come from users' manifests. */
const NAMESPACE_PATH = "namespaces/kube-system";
const DEFAULT_CHART_TIMEOUT_SECONDS = 600;

export async function listSystemRollouts(requester: KubeRequester): Promise<SystemRollout[]> {
    const query = { labelSelector: STACK_LABEL };
    const lists = await Promise.all([
        requester.listRaw(`/apis/apps/v1/${NAMESPACE_PATH}/deployments`, parseDeploymentRollout, query),
        requester.listRaw(`/apis/apps/v1/${NAMESPACE_PATH}/daemonsets`, parseDaemonSetRollout, query),
        requester.listCustom(CHARTS, (json) => (isEmptyChart(json) ? [] : [parseChartRollout(json)])),
    ]);
    return lists.flat(2);
}

export function parseDeploymentRollout(json: unknown): SystemRollout {
    const object = JsonReader.of(json);
    const count = (field: string): number => object.object("status").integer(field) ?? 0;
    // During a surge, the old pods must go too.
    const desired = Math.max(object.object("spec").integer("replicas") ?? 1, count("replicas"));
    return toRollout("Deployment", object, {
        desired,
        updated: count("updatedReplicas"),
        available: count("availableReplicas"),
    });
}

export function parseDaemonSetRollout(json: unknown): SystemRollout {
    const object = JsonReader.of(json);
    const count = (field: string): number => object.object("status").integer(field) ?? 0;
    const desired = count("desiredNumberScheduled");
    const isManual = object.object("spec").object("updateStrategy").string("type") === "OnDelete";
    return toRollout("DaemonSet", object, {
        desired,
        updated: isManual ? desired : count("updatedNumberScheduled"),
        available: count("numberAvailable"),
    });
}

function toRollout(
    kind: string,
    object: JsonReader,
    { desired, updated, available }: Readonly<Record<"desired" | "updated" | "available", number>>,
): SystemRollout {
    const metadata = object.object("metadata");
    const isObserved =
        (object.object("status").integer("observedGeneration") ?? 0) >= (metadata.integer("generation") ?? 0);
    const isComplete = isObserved && updated >= desired && available >= desired;
    return {
        name: `${kind}/${metadata.requiredString("name")}`,
        waitsFor: isComplete ? undefined : `of ${desired} pods, ${updated} are up to date and ${available} available`,
        ...(isObserved && !isComplete && { pods: { desired, updated, available } }),
    };
}

export function isEmptyChart(json: unknown): boolean {
    const chart = JsonReader.of(json);
    return (
        TAKEOVER_ANNOTATION in chart.object("metadata").stringMap("annotations") &&
        !chart.object("spec").has("chartName")
    );
}

/** A Chart's status has no observed generation, but shows the version and a hash of the values that k0s last tried. */
export function parseChartRollout(json: unknown): SystemRollout {
    const chart = JsonReader.of(json);
    const [metadata, spec, status] = [chart.object("metadata"), chart.object("spec"), chart.object("status")];
    const release = spec.string("releaseName") || metadata.requiredString("name");
    const valuesHash = sha256Hex(release + (spec.string("values") ?? ""));
    // A version range, or the version of a chart in a local file, cannot be compared.
    const version =
        spec.string("chartName")?.startsWith("/") === true
            ? undefined
            : /^v?(\d+\.\d+\.\d+\S*)$/.exec(spec.string("version") ?? "")?.[1];
    const hasVersion = version === undefined || status.string("version")?.replace(/^v/, "") === version;
    // Helm quotes the values that it rejects, which may be secret.
    const error = status.string("error")?.replace(/"(?:[^"\\]|\\.)*"/g, '"…"');
    const isApplied = hasVersion && status.string("valuesHash") === valuesHash && !metadata.has("deletionTimestamp");
    // An error stays during the next attempt. A takeover always begins with "unsupported status deployed".
    const isInProgress = error
        ? status.string("valuesHash") !== valuesHash || error.startsWith("unsupported status deployed")
        : !isApplied;
    const timeoutSeconds = parseGoDuration(spec.string("timeout") ?? "") || DEFAULT_CHART_TIMEOUT_SECONDS;
    return {
        name: `Chart/${release}`,
        waitsFor: error || (isApplied ? undefined : "k0s has not applied it yet"),
        ...(isInProgress && { timeoutSeconds }),
    };
}

export async function readClusterDns(requester: KubeRequester): Promise<ClusterDns | undefined> {
    const read = (path: string): Promise<JsonReader | undefined> =>
        requester.findRaw(`/api/v1/${NAMESPACE_PATH}/${path}`, (json) => JsonReader.of(json));
    const address = (await read("services/kube-dns"))?.object("spec").string("clusterIP");
    if (address === undefined) return undefined;
    return { address, configVersion: (await read("configmaps/coredns"))?.object("metadata").string("resourceVersion") };
}
