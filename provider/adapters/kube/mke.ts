import { defined } from "../../basics/defined";
import type { V1Deployment, V1StatefulSet } from "@kubernetes/client-node" with { "resolution-mode": "import" };
import type { MkeKube } from ".";
import type {
    ConditionObject,
    MkeConfigObject,
    MkeReleaseObject,
    NodePlanObject,
    PatchOperation,
    PlanObject,
    WorkloadObject,
} from "../../model/mke";
import { type Tree, treeOf } from "../tree";
import { type Calls, type CustomKind, ignoringStatuses } from "./calls";
import { KubeError } from "./errors";
import { Fields } from "./fields";
import { type WorkerConfig, workerConfigName } from "../../model/worker-config";

const MKE_NAMESPACE = "mke";
const MKE: Omit<CustomKind, "plural"> = { group: "mke.mirantis.com", version: "v1alpha1" };
const CONFIG = { ...MKE, plural: "mkeconfigs", namespace: MKE_NAMESPACE };
const DEFAULT_NAME = "mke";
/** MKE does not document whether this kind is namespaced. A cluster-wide list works either way. */
const RELEASES: CustomKind = { ...MKE, plural: "mkereleases" };
const PLANS: CustomKind = { group: "autopilot.k0sproject.io", version: "v1beta2", plural: "plans" };
const NODE_PLANS: CustomKind = { group: "upgrade.cattle.io", version: "v1", plural: "plans" };
const RESTARTED_AT = "kubectl.kubernetes.io/restartedAt";

const CONFLICT = 409;
const INVALID = 422;

export class MkeClient implements MkeKube {
    /** The name of the MkeConfig that was read last. */
    private name = DEFAULT_NAME;

    constructor(private readonly calls: Calls) {}

    /** The MkeConfig named `mke`, or else the only one in its namespace. */
    async config(): Promise<MkeConfigObject | undefined> {
        const read = (): Promise<MkeConfigObject | undefined> =>
            this.calls.find(async ({ custom }) =>
                parseConfig(await custom.getNamespacedCustomObject({ ...CONFIG, name: this.name })),
            );
        const named = await read();
        if (named !== undefined) return named;
        const all = await this.calls.listCustom(CONFIG, (json) => Fields.of(json).inner("metadata"));
        const [only, another] = all.filter((metadata) => metadata.text("namespace") === MKE_NAMESPACE);
        if (only === undefined || another !== undefined) return undefined;
        this.name = only.needed("name");
        return read();
    }

    /** Returns false if the MkeConfig has changed since `resourceVersion`, in which case nothing is patched. */
    async patchConfig(resourceVersion: string, operations: readonly PatchOperation[]): Promise<boolean> {
        const test: PatchOperation = { op: "test", path: "/metadata/resourceVersion", value: resourceVersion };
        const body = [test, ...operations];
        const patch = this.calls.ask(async ({ custom, jsonPatch }) => {
            await custom.patchNamespacedCustomObject({ ...CONFIG, name: this.name, body }, jsonPatch);
            return true;
        });
        try {
            return (await ignoringStatuses([CONFLICT], patch)) ?? false;
        } catch (error) {
            // A failed `test` operation returns the same 422 as any other invalid patch (observed with 1.36), so read
            // the object again to find out whether it has changed.
            if (!(error instanceof KubeError) || error.code !== INVALID) throw error;
            const now = await this.config();
            if (now?.resourceVersion === resourceVersion) throw error;
            return false;
        }
    }

    async releases(): Promise<readonly MkeReleaseObject[]> {
        return this.calls.listCustom(RELEASES, parseRelease);
    }

    async workloads(namespace: string): Promise<readonly WorkloadObject[]> {
        const [deployments, statefulSets] = await Promise.all([
            this.calls.list(({ apps }, page) => apps.listNamespacedDeployment({ namespace, ...page })),
            this.calls.list(({ apps }, page) => apps.listNamespacedStatefulSet({ namespace, ...page })),
        ]);
        return [
            ...deployments.map((one) => ({
                ...parseWorkload("Deployment", one),
                paused: one.spec?.paused === true,
                rolls: true,
            })),
            ...statefulSets.map((one) => ({
                ...parseWorkload("StatefulSet", one),
                paused: false,
                rolls: one.spec?.updateStrategy?.type !== "OnDelete",
            })),
        ];
    }

    async restart({ kind, namespace, name }: WorkloadObject, at: string): Promise<void> {
        const body = { spec: { template: { metadata: { annotations: { [RESTARTED_AT]: at } } } } };
        await this.calls.ask<unknown>(({ apps, mergePatch }) =>
            kind === "Deployment"
                ? apps.patchNamespacedDeployment({ namespace, name, body }, mergePatch)
                : apps.patchNamespacedStatefulSet({ namespace, name, body }, mergePatch),
        );
    }

    async plans(): Promise<readonly PlanObject[]> {
        return this.calls.listCustom(PLANS, (json) => {
            const plan = Fields.of(json);
            return { name: nameOf(plan), state: plan.inner("status").text("state") ?? "" };
        });
    }

    async nodePlans(): Promise<readonly NodePlanObject[]> {
        return this.calls.listCustom(NODE_PLANS, (json) => {
            const plan = Fields.of(json);
            const name = `${plan.inner("metadata").needed("namespace")}/${nameOf(plan)}`;
            return { name, applying: plan.inner("status").texts("applying") };
        });
    }

    workerConfig(profile: string, k0sVersion: string): Promise<WorkerConfig | undefined> {
        const name = encodeURIComponent(workerConfigName(profile, k0sVersion));
        return this.calls.find(async ({ get }) =>
            parseWorkerConfig(await get(`/api/v1/namespaces/kube-system/configmaps/${name}`)),
        );
    }

    async dockerConfig(secretName: string): Promise<string | undefined> {
        const secret = await this.calls.find(({ core }) =>
            core.readNamespacedSecret({ namespace: MKE_NAMESPACE, name: secretName }),
        );
        const content = text(secret?.data?.[".dockerconfigjson"]);
        return content === undefined ? undefined : Buffer.from(content, "base64").toString("utf8");
    }
}

/** MKE does not document the status of an MkeConfig, so this reads whichever conventional fields exist. */
function parseConfig(json: unknown): MkeConfigObject {
    const config = Fields.of(json);
    const [metadata, spec, status] = [config.inner("metadata"), config.inner("spec"), statusOf(json)];
    const image = spec.inner("registries").inner("imageRegistry");
    const url = image.text("url") || undefined;
    return {
        resourceVersion: metadata.needed("resourceVersion"),
        generation: metadata.integer("generation") ?? 0,
        version: spec.text("version") || undefined,
        hosts: spec.has("hosts") ? spec.all("hosts") : undefined,
        imageRegistry:
            url === undefined
                ? undefined
                : {
                      url,
                      caData: image.text("caData") || undefined,
                      credentialsSecretName: image.text("credentialsSecretName") || undefined,
                  },
        cloudProvider: spec.inner("cloudProvider").flag("enabled") === true,
        ...defined({ dataDir: directoryIn(spec.inner("providerSpecs").inner("k0sProviderSpecs"), "k0sDataDir") }),
        ...(spec.has("kubelet") && { kubelet: parseKubelet(spec.inner("kubelet")) }),
        observedGeneration: integer(status["observedGeneration"]),
        appliedVersion: text(status["version"]) ?? text(status["currentVersion"]) ?? text(status["appliedVersion"]),
        phase: text(status["phase"]) ?? text(status["state"]),
        conditions: conditionsOf(status),
    };
}

function directoryIn(fields: Fields, name: string): string | undefined {
    return fields.text(name)?.replace(/(?<=.)\/$/, "") || undefined;
}

function parseKubelet(kubelet: Fields): NonNullable<MkeConfigObject["kubelet"]> {
    return {
        rootDir: directoryIn(kubelet, "kubeletRootDir"),
        extraArgs: kubelet.scalars("extraArgs").map(([name, value]) => `--${name.replace(/^--/, "")}=${value}`),
    };
}

/** Readiness comes from the Ready condition if there is one, and otherwise from `status.ready` or the phase. */
function parseRelease(json: unknown): MkeReleaseObject {
    const release = Fields.of(json);
    const status = statusOf(json);
    const condition = conditionsOf(status).find(({ type }) => type === "Ready");
    const phase = text(status["phase"]) ?? text(status["state"]);
    const ready = condition === undefined ? status["ready"] === true || phase === "Ready" : condition.status === "True";
    const reported =
        condition === undefined ? phase : [`Ready=${condition.status}`, condition.message].join(" ").trim();
    return {
        name: nameOf(release),
        version: release.inner("spec").text("version") || undefined,
        ready,
        state: reported ?? (ready ? "ready" : "no status"),
    };
}

/** Each value in `data` is JSON; an address is `host:port` (k0s 1.36.3, pkg/component/worker/config). */
function parseWorkerConfig(json: string): WorkerConfig {
    const data = Object.entries(Fields.of(JSON.parse(json)).map("data"));
    const values = Fields.of(Object.fromEntries(data.map(([key, value]) => [key, JSON.parse(value)])));
    const pause = values.inner("pauseImage");
    return {
        apiServers: values.texts("apiServerAddresses").map((address) => address.replace(/^\[|\]?:\d+$/g, "")),
        allowsCgroupV1: values.inner("kubeletConfiguration").flag("failCgroupV1") === false,
        ...(pause.has("image") && { pauseImage: `${pause.needed("image")}:${pause.needed("version")}` }),
    };
}

function nameOf(object: Fields): string {
    return object.inner("metadata").needed("name");
}

function parseWorkload(
    kind: WorkloadObject["kind"],
    { metadata, spec, status }: V1Deployment | V1StatefulSet,
): Omit<WorkloadObject, "paused" | "rolls"> {
    const { namespace = "", name = "", labels = {}, generation = 0 } = metadata ?? {};
    return {
        ...{ kind, namespace, name, labels, generation },
        observedGeneration: status?.observedGeneration ?? 0,
        wanted: spec?.replicas ?? 1,
        replicas: status?.replicas ?? 0,
        updated: status?.updatedReplicas ?? 0,
        ready: status?.readyReplicas ?? 0,
    };
}

function conditionsOf(status: Tree): ConditionObject[] {
    return (listIn(status, "conditions") ?? []).map(treeOf).map((condition) => ({
        type: text(condition["type"]) ?? "",
        status: text(condition["status"]) ?? "",
        message: text(condition["message"]) ?? "",
    }));
}

function statusOf(json: unknown): Tree {
    return treeOf(treeOf(json)["status"]);
}

function listIn(tree: Tree, name: string): readonly unknown[] | undefined {
    const list = tree[name];
    return Array.isArray(list) ? list : undefined;
}

/** An empty string counts as missing. */
function text(value: unknown): string | undefined {
    return typeof value === "string" && value !== "" ? value : undefined;
}

function integer(value: unknown): number | undefined {
    return typeof value === "number" ? value : undefined;
}
