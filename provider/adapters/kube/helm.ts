/**
 * Reads Helm's releases, and protects them from k0s. The protection relies on k0s's applier (pkg/applier/stack.go), which
 * prunes no object that has an owner, and patches only the fields that differ from its last-applied annotation.
 */
import type { ChartObject, ReleaseId, ReleaseRevision } from "../../model/settings/helm";
import { NOT_FOUND } from "./errors";
import type { KubeHelm } from "./index";
import { JsonReader } from "./json-reader";
import { CHARTS, TAKEOVER_ANNOTATION, isEmptyChart, parseChartRollout } from "./k0s-components";
import { type KubeRequester, ignoringStatuses, withPreconditions } from "./requester";

const NAMESPACE = "kube-system";
const API_VERSION = `${CHARTS.group}/${CHARTS.version}`;
const PATH = `/apis/${API_VERSION}/namespaces/${NAMESPACE}/${CHARTS.plural}`;
const NAME_PREFIX = "k0s-addon-chart-";
const UNINSTALL_FINALIZER = "helm.k0sproject.io/uninstall-helm-release";
/** Records that the release existed before its Chart object. Helm's history may not show that, because it is trimmed. */
const OLDER_RELEASE_ANNOTATION = "pulumi-mke/older-release";
/** With these annotations, k0s's next apply writes everything except the finalizer. */
const UNAPPLIED = {
    "k0s.k0sproject.io/stack-checksum": "",
    "k0s.k0sproject.io/last-applied-configuration": JSON.stringify({ metadata: { finalizers: [UNINSTALL_FINALIZER] } }),
};

export class HelmClient implements KubeHelm {
    constructor(private readonly requester: KubeRequester) {}

    async history({ name, namespace }: ReleaseId): Promise<readonly ReleaseRevision[]> {
        const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/secrets`;
        const revisions = await this.requester.listMetadata(path, parseRevision, `owner=helm,name=${name}`);
        return revisions.toSorted((one, other) => one.revision - other.revision);
    }

    async charts(): Promise<readonly ChartObject[] | undefined> {
        const charts = await ignoringStatuses([NOT_FOUND], this.requester.listRaw(PATH, parseChart));
        return charts?.filter((chart) => chart !== undefined);
    }

    createProtected(release: ReleaseId, clusterId: string): Promise<void> {
        const protection = protectionOf(release, clusterId);
        const annotations = { ...protection.annotations, ...UNAPPLIED, [OLDER_RELEASE_ANNOTATION]: "true" };
        const metadata = { name: NAME_PREFIX + release.name, namespace: NAMESPACE, ...protection, annotations };
        return this.requester.writeRaw("POST", PATH, { apiVersion: API_VERSION, kind: "Chart", metadata });
    }

    protect(chart: ChartObject, clusterId: string): Promise<void> {
        return this.patch(chart, { ...protectionOf(chart.release, clusterId), finalizers: otherFinalizersOf(chart) });
    }

    unprotect(chart: ChartObject): Promise<void> {
        const finalizers = [...otherFinalizersOf(chart), UNINSTALL_FINALIZER];
        return this.patch(chart, { ownerReferences: null, annotations: { [TAKEOVER_ANNOTATION]: null }, finalizers });
    }

    empty(chart: ChartObject): Promise<void> {
        return this.patch(chart, { annotations: UNAPPLIED }, { spec: null });
    }

    async deleteKeepingRelease(chart: ChartObject): Promise<void> {
        await this.patch(chart, { finalizers: otherFinalizersOf(chart) });
        const object = { ...CHARTS, namespace: NAMESPACE, name: NAME_PREFIX + chart.release.name };
        const body = withPreconditions({ uid: chart.uid });
        await this.requester.remove(({ custom }) => custom.deleteNamespacedCustomObject({ ...object, body }));
    }

    private patch({ release, uid }: ChartObject, metadata: object, content: object = {}): Promise<void> {
        const patch = { ...content, metadata: { ...metadata, uid } };
        return this.requester.writeRaw("PATCH", `${PATH}/${NAME_PREFIX}${release.name}`, patch);
    }
}

/** The owner is the namespace `kube-system`, which the garbage collector never finds missing. */
function protectionOf({ namespace }: ReleaseId, clusterId: string): { ownerReferences: object[]; annotations: object } {
    return {
        ownerReferences: [{ apiVersion: "v1", kind: "Namespace", name: NAMESPACE, uid: clusterId }],
        annotations: { [TAKEOVER_ANNOTATION]: namespace },
    };
}

function otherFinalizersOf({ finalizers }: ChartObject): string[] {
    return finalizers.filter((finalizer) => finalizer !== UNINSTALL_FINALIZER);
}

function parseRevision(json: unknown): ReleaseRevision {
    const metadata = JsonReader.of(json).object("metadata");
    const { version, status = "unknown" } = metadata.stringMap("labels");
    return { revision: Number(version), status, createdAt: Date.parse(metadata.requiredString("creationTimestamp")) };
}

/** Returns undefined for a Chart that does not come from k0s's configuration. */
function parseChart(json: unknown): ChartObject | undefined {
    const chart = JsonReader.of(json);
    const [metadata, spec, status] = [chart.object("metadata"), chart.object("spec"), chart.object("status")];
    const name = metadata.requiredString("name");
    if (!name.startsWith(NAME_PREFIX)) return undefined;
    const protectedNamespace = metadata.stringMap("annotations")[TAKEOVER_ANNOTATION];
    const namespace = status.string("namespace") || spec.string("namespace") || (protectedNamespace ?? "");
    return {
        release: { name: name.slice(NAME_PREFIX.length), namespace },
        uid: metadata.requiredString("uid"),
        createdAt: Date.parse(metadata.requiredString("creationTimestamp")),
        finalizers: metadata.strings("finalizers"),
        isProtected: protectedNamespace !== undefined,
        hasOlderRelease: OLDER_RELEASE_ANNOTATION in metadata.stringMap("annotations"),
        isEmpty: isEmptyChart(json),
        isBound: Boolean(status.string("releaseName")),
        isApplied: parseChartRollout(json).waitsFor === undefined,
    };
}
