/** An in-memory fake of the client for MKE's Kubernetes objects, and builders for those objects. */
import type { MkeKube } from "../../../provider/adapters/kube";
import type {
    MkeConfigObject,
    MkeReleaseObject,
    PatchOperation,
    AutopilotPlanObject,
    WorkloadObject,
} from "../../../provider/model/mke";
import { type Calls, recordCalls } from "./fake-calls";

/** The MKE objects in the fake API server. A test may change them at any time. */
export interface MkeObjects {
    config?: MkeConfigObject | undefined;
    releases?: MkeReleaseObject[];
    workloads?: WorkloadObject[];
    plans?: AutopilotPlanObject[];
    /** Contents of Secrets by name. */
    dockerConfigs?: Readonly<Record<string, string>>;
}

/** Creates the client. No operator reconciles the objects, and a patch changes only the list of hosts. */
export function fakeMke(calls: Calls, objects: MkeObjects, overrides: Partial<MkeKube> = {}): MkeKube {
    const defaults: MkeKube = {
        config: async () => objects.config,
        patchConfig: async (resourceVersion, operations) => {
            const { config } = objects;
            if (config?.resourceVersion !== resourceVersion) return false;
            objects.config = {
                ...config,
                hosts: operations.reduce(applyPatch, config.hosts),
                resourceVersion: String(Number(resourceVersion) + 1),
            };
            return true;
        },
        releases: async () => objects.releases ?? [],
        workloads: async (namespace) => (objects.workloads ?? []).filter((item) => item.namespace === namespace),
        restart: async () => undefined,
        workerConfig: async () => undefined,
        plans: async () => objects.plans ?? [],
        nodePlans: async () => [],
        dockerConfig: async (name) => objects.dockerConfigs?.[name],
    };
    return recordCalls("mke", calls, defaults, overrides, {
        patchConfig: (version, operations) =>
            `${version} ${operations.map(({ op, path }) => `${op} ${path}`).join(", ")}`,
        restart: ({ namespace, name }) => `${namespace}/${name}`,
    });
}

/** Applies a JSON Patch operation to `spec.hosts`: to the whole list, to one host, or to one field of a host. */
function applyPatch(hosts: MkeConfigObject["hosts"], { op, path, value }: PatchOperation): MkeConfigObject["hosts"] {
    if (path === "/spec/hosts") return value as readonly unknown[];
    const [position, field] = path.replace("/spec/hosts/", "").split("/");
    const patchedIndex = Number(position);
    if (field !== undefined)
        return hosts?.map((host, index) => (index === patchedIndex ? withField(host, field, value) : host));
    return op === "add" ? [...(hosts ?? []), value] : hosts?.filter((_, index) => index !== patchedIndex);
}

/** Sets the field, or removes the field if `value` is undefined. */
function withField(host: unknown, field: string, value: unknown): object {
    const { [field]: _previous, ...otherFields } = host as Record<string, unknown>;
    return value === undefined ? otherFields : { ...otherFields, [field]: value };
}

export function mkeConfig(overrides: Partial<MkeConfigObject> = {}): MkeConfigObject {
    return {
        resourceVersion: "10",
        generation: 1,
        version: "v4.2.1",
        hosts: [],
        imageRegistry: undefined,
        cloudProvider: false,
        observedGeneration: undefined,
        appliedVersion: undefined,
        phase: undefined,
        conditions: [],
        ...overrides,
    };
}

/** Builds an MKE Deployment whose two replicas are up to date. */
export function workload(name: string, overrides: Partial<WorkloadObject> = {}): WorkloadObject {
    return {
        kind: "Deployment",
        namespace: "mke",
        name,
        labels: { "app.kubernetes.io/managed-by": "Helm" },
        paused: false,
        hasRollingUpdates: true,
        generation: 1,
        observedGeneration: 1,
        desiredReplicas: 2,
        replicas: 2,
        updatedReplicas: 2,
        readyReplicas: 2,
        ...overrides,
    };
}
