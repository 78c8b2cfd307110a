import { omitUndefined } from "../../basics/omit-undefined";
import type { V1Deployment, V1StatefulSet } from "@kubernetes/client-node";
import type { MkeKube } from ".";
import type {
    ConditionObject,
    ImageRegistry,
    MkeConfigObject,
    MkeReleaseObject,
    NodePlanObject,
    PatchOperation,
    AutopilotPlanObject,
    WorkloadObject,
} from "../../model/mke";
import { asArray, asNonEmptyString, objectAt, objectOrEmpty, type RawObject, asNumber } from "../../model/raw-object";
import { type KubeRequester, type CustomKind, ignoringStatuses } from "./requester";
import { CONFLICT, INVALID, KubeError } from "./errors";
import { JsonReader } from "./json-reader";
import { type WorkerConfig, workerConfigName } from "../../model/settings/worker-config";

const MKE_NAMESPACE = "mke";
const MKE_API: Omit<CustomKind, "plural"> = { group: "mke.mirantis.com", version: "v1alpha1" };
const MKE_CONFIGS = { ...MKE_API, plural: "mkeconfigs", namespace: MKE_NAMESPACE };
const DEFAULT_CONFIG_NAME = "mke";
/** MKE does not document whether this kind is namespaced. A cluster-wide list works either way. */
const RELEASES: CustomKind = { ...MKE_API, plural: "mkereleases" };
const PLANS: CustomKind = { group: "autopilot.k0sproject.io", version: "v1beta2", plural: "plans" };
/** Plans of system-upgrade-controller. */
const NODE_PLANS: CustomKind = { group: "upgrade.cattle.io", version: "v1", plural: "plans" };
const RESTARTED_AT = "kubectl.kubernetes.io/restartedAt";

/** Accesses MKE's objects, such as its cluster configuration (MkeConfig), and the objects that affect k0s upgrades. */
export class MkeClient implements MkeKube {
    /** The name of the MkeConfig that was read last. */
    private configName = DEFAULT_CONFIG_NAME;

    constructor(private readonly requester: KubeRequester) {}

    /** The MkeConfig named `mke`, or else the only one in its namespace. */
    async config(): Promise<MkeConfigObject | undefined> {
        const read = (): Promise<MkeConfigObject | undefined> =>
            this.requester.find(async ({ custom }) =>
                parseConfig(await custom.getNamespacedCustomObject({ ...MKE_CONFIGS, name: this.configName })),
            );
        const configByName = await read();
        if (configByName !== undefined) return configByName;
        const allMetadata = await this.requester.listCustom(MKE_CONFIGS, (json) =>
            JsonReader.of(json).object("metadata"),
        );
        const [first, second] = allMetadata.filter((metadata) => metadata.string("namespace") === MKE_NAMESPACE);
        if (first === undefined || second !== undefined) return undefined;
        this.configName = first.requiredString("name");
        return read();
    }

    /** Returns false if the MkeConfig has changed since `resourceVersion`, in which case nothing is patched. */
    async patchConfig(resourceVersion: string, operations: readonly PatchOperation[]): Promise<boolean> {
        const test: PatchOperation = { op: "test", path: "/metadata/resourceVersion", value: resourceVersion };
        const body = [test, ...operations];
        const patch = this.requester.request(async ({ custom, jsonPatch }) => {
            await custom.patchNamespacedCustomObject({ ...MKE_CONFIGS, name: this.configName, body }, jsonPatch);
            return true;
        });
        try {
            return (await ignoringStatuses([CONFLICT], patch)) ?? false;
        } catch (error) {
            // A failed `test` operation returns the same 422 as any other invalid patch (observed with 1.36), so read
            // the object again to find out whether it has changed.
            if (!(error instanceof KubeError) || error.code !== INVALID) throw error;
            const currentConfig = await this.config();
            if (currentConfig?.resourceVersion === resourceVersion) throw error;
            return false;
        }
    }

    async releases(): Promise<readonly MkeReleaseObject[]> {
        return this.requester.listCustom(RELEASES, parseRelease);
    }

    async workloads(namespace: string): Promise<readonly WorkloadObject[]> {
        const [deployments, statefulSets] = await Promise.all([
            this.requester.list(({ apps }, page) => apps.listNamespacedDeployment({ namespace, ...page })),
            this.requester.list(({ apps }, page) => apps.listNamespacedStatefulSet({ namespace, ...page })),
        ]);
        return [
            ...deployments.map((workload) => ({
                ...parseWorkload("Deployment", workload),
                paused: workload.spec?.paused === true,
                hasRollingUpdates: true,
            })),
            ...statefulSets.map((workload) => ({
                ...parseWorkload("StatefulSet", workload),
                paused: false,
                hasRollingUpdates: workload.spec?.updateStrategy?.type !== "OnDelete",
            })),
        ];
    }

    async restart({ kind, namespace, name }: WorkloadObject, restartedAt: string): Promise<void> {
        const body = { spec: { template: { metadata: { annotations: { [RESTARTED_AT]: restartedAt } } } } };
        await this.requester.request<unknown>(({ apps, mergePatch }) =>
            kind === "Deployment"
                ? apps.patchNamespacedDeployment({ namespace, name, body }, mergePatch)
                : apps.patchNamespacedStatefulSet({ namespace, name, body }, mergePatch),
        );
    }

    async plans(): Promise<readonly AutopilotPlanObject[]> {
        return this.requester.listCustom(PLANS, (json) => {
            const plan = JsonReader.of(json);
            const status = plan.object("status");
            const times = status
                .list("commands")
                .flatMap((command) => [command.object("k0supdate"), command.object("airgapupdate")])
                .flatMap((update) => [...update.list("controllers"), ...update.list("workers")])
                .map((target) => target.time("lastUpdatedTimestamp"))
                .concat(plan.object("metadata").time("creationTimestamp"));
            const advancedAt = Math.max(...times.map((time) => Date.parse(time ?? "") || 0));
            return { name: nameOf(plan), state: status.string("state") ?? "", advancedAt };
        });
    }

    async nodePlans(): Promise<readonly NodePlanObject[]> {
        return this.requester.listCustom(NODE_PLANS, (json) => {
            const plan = JsonReader.of(json);
            const name = `${plan.object("metadata").requiredString("namespace")}/${nameOf(plan)}`;
            return { name, applying: plan.object("status").strings("applying") };
        });
    }

    workerConfig(profile: string, k0sVersion: string): Promise<WorkerConfig | undefined> {
        const name = encodeURIComponent(workerConfigName(profile, k0sVersion));
        return this.requester.findRaw(`/api/v1/namespaces/kube-system/configmaps/${name}`, parseWorkerConfig);
    }

    async dockerConfig(secretName: string): Promise<string | undefined> {
        const secret = await this.requester.find(({ core }) =>
            core.readNamespacedSecret({ namespace: MKE_NAMESPACE, name: secretName }),
        );
        const content = asNonEmptyString(secret?.data?.[".dockerconfigjson"]);
        return content === undefined ? undefined : Buffer.from(content, "base64").toString("utf8");
    }
}

/** MKE does not document the status of an MkeConfig, so this reads whichever conventional fields exist. */
function parseConfig(json: unknown): MkeConfigObject {
    const config = JsonReader.of(json);
    const metadata = config.object("metadata");
    const spec = config.object("spec");
    const status = objectAt(json, "status");
    const registry = spec.object("registries").object("imageRegistry");
    const registryUrl = registry.string("url") || undefined;
    const schedule = spec.object("backup").object("schedule");
    return {
        resourceVersion: metadata.requiredString("resourceVersion"),
        generation: metadata.integer("generation") ?? 0,
        version: spec.string("version") || undefined,
        hosts: spec.has("hosts") ? spec.requiredArray("hosts") : undefined,
        imageRegistry: registryUrl === undefined ? undefined : parseImageRegistry(registry, registryUrl),
        cloudProvider: spec.object("cloudProvider").boolean("enabled") === true,
        ...omitUndefined({
            dataDir: readDirectoryField(spec.object("providerSpecs").object("k0sProviderSpecs"), "k0sDataDir"),
        }),
        ...(spec.has("kubelet") && { kubelet: parseKubelet(spec.object("kubelet")) }),
        ...((schedule.boolean("enabled") === true || schedule.has("path")) && {
            backupSchedule: {
                path: readDirectoryField(schedule, "path"),
                isLeaderOnly: schedule.string("replication") === "LeaderOnly",
            },
        }),
        observedGeneration: asNumber(status["observedGeneration"]),
        appliedVersion:
            asNonEmptyString(status["version"]) ??
            asNonEmptyString(status["currentVersion"]) ??
            asNonEmptyString(status["appliedVersion"]),
        phase: asNonEmptyString(status["phase"]) ?? asNonEmptyString(status["state"]),
        conditions: parseConditions(status),
    };
}

function parseImageRegistry(registry: JsonReader, url: string): ImageRegistry {
    return {
        url,
        caData: registry.string("caData") || undefined,
        credentialsSecretName: registry.string("credentialsSecretName") || undefined,
    };
}

/** Removes a trailing slash, unless the directory is `/`. */
function readDirectoryField(fields: JsonReader, name: string): string | undefined {
    return fields.string(name)?.replace(/(?<=.)\/$/, "") || undefined;
}

function parseKubelet(kubelet: JsonReader): NonNullable<MkeConfigObject["kubelet"]> {
    return {
        rootDir: readDirectoryField(kubelet, "kubeletRootDir"),
        extraArgs: kubelet.scalars("extraArgs").map(([name, value]) => `--${name.replace(/^--/, "")}=${value}`),
    };
}

/** Readiness comes from the Ready condition if there is one, and otherwise from `status.ready` or the phase. */
function parseRelease(json: unknown): MkeReleaseObject {
    const release = JsonReader.of(json);
    const status = objectAt(json, "status");
    const condition = parseConditions(status).find(({ type }) => type === "Ready");
    const phase = asNonEmptyString(status["phase"]) ?? asNonEmptyString(status["state"]);
    const ready = condition === undefined ? status["ready"] === true || phase === "Ready" : condition.status === "True";
    const reportedState =
        condition === undefined ? phase : [`Ready=${condition.status}`, condition.message].join(" ").trim();
    return {
        name: nameOf(release),
        version: release.object("spec").string("version") || undefined,
        ready,
        state: reportedState ?? (ready ? "ready" : "no status"),
    };
}

/** Each value in `data` is JSON; an address is `host:port` (k0s 1.36.3, pkg/component/worker/config). */
function parseWorkerConfig(json: unknown): WorkerConfig {
    const data = Object.entries(JsonReader.of(json).stringMap("data"));
    const values = JsonReader.of(Object.fromEntries(data.map(([key, value]) => [key, JSON.parse(value)])));
    const pause = values.object("pauseImage");
    return {
        apiServers: values.strings("apiServerAddresses").map((address) => address.replace(/^\[|\]?:\d+$/g, "")),
        allowsCgroupV1: values.object("kubeletConfiguration").boolean("failCgroupV1") === false,
        ...(pause.has("image") && {
            pauseImage: `${pause.requiredString("image")}:${pause.requiredString("version")}`,
        }),
    };
}

function nameOf(object: JsonReader): string {
    return object.object("metadata").requiredString("name");
}

function parseWorkload(
    kind: WorkloadObject["kind"],
    { metadata, spec, status }: V1Deployment | V1StatefulSet,
): Omit<WorkloadObject, "paused" | "hasRollingUpdates"> {
    const { namespace = "", name = "", labels = {}, generation = 0 } = metadata ?? {};
    return {
        kind,
        namespace,
        name,
        labels,
        generation,
        observedGeneration: status?.observedGeneration ?? 0,
        desiredReplicas: spec?.replicas ?? 1,
        replicas: status?.replicas ?? 0,
        updatedReplicas: status?.updatedReplicas ?? 0,
        readyReplicas: status?.readyReplicas ?? 0,
    };
}

function parseConditions(status: RawObject): ConditionObject[] {
    const conditions = asArray(status["conditions"]).map(objectOrEmpty);
    return conditions.map((condition) => ({
        type: asNonEmptyString(condition["type"]) ?? "",
        status: asNonEmptyString(condition["status"]) ?? "",
        message: asNonEmptyString(condition["message"]) ?? "",
    }));
}
