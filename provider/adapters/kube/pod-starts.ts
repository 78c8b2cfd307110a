/** Kubernetes API calls about the start of pods: their images, their waiting containers and their events. */
import { retrying } from "../../basics/retry";
import type { PodEvent, PullPod, PullSpec, WaitingContainer } from "../../model/drains/pod-start";
import { hasFinished, isBuiltIn, type ObjectName, type WorkloadPod } from "../../model/drains/workloads";
import { CONFLICT, responseOf } from "./errors";
import type { KubePodStarts } from "./index";
import { JsonReader } from "./json-reader";
import { buildNextPod } from "./next-pod";
import { builtInPathOf } from "./owners";
import { parseToleration } from "./parse";
import { buildPullPod, isUnaltered } from "./pull-pod";
import type { KubeRequester } from "./requester";

export class PodStartClient implements KubePodStarts {
    constructor(private readonly requester: KubeRequester) {}

    pullSpecOf(pod: ObjectName): Promise<PullSpec | undefined> {
        return this.requester.findRaw(podPath(pod), parsePullSpec);
    }

    async dryRunNextPod({ owner }: Pick<WorkloadPod, "owner">): Promise<PullSpec | undefined> {
        if (owner === undefined || !isBuiltIn(owner)) return undefined;
        const pod = await this.requester.findRaw(builtInPathOf(owner), (json) => buildNextPod(owner, json));
        const path = `${collectionPath(owner, "pods")}?dryRun=All`;
        return pod && retrying(() => this.requester.createRaw(path, pod, parsePullSpec), { waits: true });
    }

    async imagesOn(nodeName: string): Promise<readonly string[]> {
        const parse = (json: unknown): string[] =>
            JsonReader.of(json)
                .object("status")
                .list("images")
                .flatMap((image) => image.strings("names"));
        return (await this.requester.findRaw(`/api/v1/nodes/${encodeURIComponent(nodeName)}`, parse)) ?? [];
    }

    async createPullPod(pod: PullPod, { isDryRun }: { readonly isDryRun: boolean }): Promise<boolean> {
        const path = `${collectionPath(pod, "pods")}${isDryRun ? "?dryRun=All" : ""}`;
        const check = (admitted: unknown): boolean => isUnaltered(pod, admitted);
        const create = (): Promise<boolean> => this.requester.createRaw(path, buildPullPod(pod), check);
        if (isDryRun) return retrying(create, { waits: true });
        try {
            return await create();
        } catch (error) {
            if (responseOf(error)?.code !== CONFLICT) throw error;
            // The name is unique, so an existing pod comes from an attempt whose response was lost.
            const result = await this.requester.findRaw(podPath(pod), check);
            if (result === undefined) throw error;
            return result;
        }
    }

    waitingContainersOf(pod: ObjectName): Promise<readonly WaitingContainer[] | undefined> {
        return this.requester.findRaw(podPath(pod), parseWaitingContainers);
    }

    eventsOf(pod: ObjectName & { readonly uid?: string }): Promise<readonly PodEvent[]> {
        const uid = pod.uid === undefined ? "" : `,involvedObject.uid=${pod.uid}`;
        const fieldSelector = `involvedObject.kind=Pod,involvedObject.name=${pod.name}${uid}`;
        return this.requester.listRaw(collectionPath(pod, "events"), parseEvent, { fieldSelector });
    }
}

function collectionPath({ namespace }: ObjectName, plural: string): string {
    return `/api/v1/namespaces/${encodeURIComponent(namespace)}/${plural}`;
}

function podPath(pod: ObjectName): string {
    return `${collectionPath(pod, "pods")}/${encodeURIComponent(pod.name)}`;
}

function containersOf(spec: JsonReader): JsonReader[] {
    return [...spec.list("initContainers"), ...spec.list("containers")];
}

function parsePullSpec(json: unknown): PullSpec {
    const spec = JsonReader.of(json).object("spec");
    return {
        images: containersOf(spec).map((container) => ({
            name: container.requiredString("image"),
            policy: container.string("imagePullPolicy") ?? "IfNotPresent",
        })),
        secrets: spec.list("imagePullSecrets").flatMap((secret) => secret.string("name") ?? []),
        serviceAccount: spec.string("serviceAccountName"),
        runtimeClass: spec.string("runtimeClassName"),
        tolerations: spec.list("tolerations").map(parseToleration),
    };
}

function parseWaitingContainers(json: unknown): WaitingContainer[] | undefined {
    const pod = JsonReader.of(json);
    const status = pod.object("status");
    if (hasFinished({ phase: status.string("phase") ?? "" })) return undefined;
    const statuses = [...status.list("initContainerStatuses"), ...status.list("containerStatuses")];
    return containersOf(pod.object("spec")).flatMap((container) => {
        const state = statuses.find((one) => one.string("name") === container.string("name"))?.object("state");
        if (state !== undefined && (state.has("running") || state.has("terminated"))) return [];
        const waiting = state?.object("waiting");
        const [reason, message] = [waiting?.string("reason") ?? "", waiting?.string("message") ?? ""];
        return { image: container.requiredString("image"), reason, message };
    });
}

function parseEvent(json: unknown): PodEvent {
    const event = JsonReader.of(json);
    return {
        reason: event.string("reason") ?? "",
        message: event.string("message") ?? "",
        fieldPath: event.object("involvedObject").string("fieldPath") ?? "",
        count: event.integer("count") ?? 1,
        lastSeenAt: Date.parse(event.time("lastTimestamp") ?? "") || 0,
    };
}
