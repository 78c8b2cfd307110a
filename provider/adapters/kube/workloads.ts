import { posix } from "node:path";
import { sha256Hex } from "../../basics/hash";
import { omitUndefined } from "../../basics/omit-undefined";
import type { BalancedService } from "../../model/drains/balanced-service";
import { formatSelector, matchesSelector, type SelectorRequirement } from "../../model/drains/selector";
import { type Crash, hasFinished, type WorkloadPod } from "../../model/drains/workloads";
import { parsePlacement } from "./placement";
import { Collection, collectionsOf } from "./collection";
import { JsonReader } from "./json-reader";
import { type KubeWorkloads, PAGE_SIZE } from "./index";
import { OwnerClient, parseControllingOwner } from "./owners";
import { findCondition, parsePod } from "./parse";
import { parseListPage } from "./requester";
import { parseBalancedService } from "./services";
import { findPodFault } from "./system";

const FIRST_BACK_OFF_MS = 10_000;

/** Reads pods and their owners. */
export class WorkloadClient extends OwnerClient implements KubeWorkloads {
    private readonly podsAt = collectionsOf(this.requester, parseWorkloadPod);
    private readonly services = new Collection(this.requester, "/api/v1/services", parseBalancedService);
    /** The URLs of the selections that have exceeded one page. */
    private readonly largeSelections = new Set<string>();

    podsOn(nodeName: string): Promise<readonly WorkloadPod[]> {
        return this.requester.listRaw("/api/v1/pods", parseWorkloadPod, { fieldSelector: `spec.nodeName=${nodeName}` });
    }

    podsInNamespace(namespace: string, selector: readonly SelectorRequirement[]): Promise<readonly WorkloadPod[]> {
        if (selector.length === 0) return this.podsAt(podsPath(namespace)).read();
        const query = { labelSelector: formatSelector(selector) };
        return this.selectPods(podsPath(namespace), query, ({ labels }) => matchesSelector(labels, selector));
    }

    allPods(): Promise<readonly WorkloadPod[]> {
        return this.podsAt("/api/v1/pods").read();
    }

    unscheduledPods(namespace?: string): Promise<readonly WorkloadPod[]> {
        const path = namespace === undefined ? "/api/v1/pods" : podsPath(namespace);
        return this.selectPods(path, { fieldSelector: "spec.nodeName=" }, ({ nodeName }) => nodeName === undefined);
    }

    async balancedServices(): Promise<readonly BalancedService[]> {
        return (await this.services.read()).filter((service) => service !== undefined);
    }

    async runtimeHandlers(): Promise<ReadonlyMap<string, string>> {
        const parse = (json: unknown): [string, string] => [
            JsonReader.of(json).object("metadata").requiredString("name"),
            JsonReader.of(json).requiredString("handler"),
        ];
        return new Map(await this.requester.listRaw("/apis/node.k8s.io/v1/runtimeclasses", parse));
    }

    hasMatch(namespace: string | undefined, selector: readonly SelectorRequirement[]): Promise<boolean> {
        const scope = namespace === undefined ? "" : `/namespaces/${encodeURIComponent(namespace)}`;
        const query = new URLSearchParams({
            limit: "1",
            ...(selector.length > 0 && { labelSelector: formatSelector(selector) }),
        });
        return this.requester.request(async ({ get }) => {
            const hasAny = async (plural: string): Promise<boolean> =>
                JsonReader.of(JSON.parse(await get(`/api/v1${scope}/${plural}?${query.toString()}`))).requiredArray(
                    "items",
                ).length > 0;
            return (await hasAny("pods")) || hasAny("persistentvolumeclaims");
        });
    }

    /** The API server selects up to one page. A larger selection is taken from a watched collection, with `matches`. */
    private async selectPods(
        path: string,
        query: Readonly<Record<string, string>>,
        matches: (pod: WorkloadPod) => boolean,
    ): Promise<readonly WorkloadPod[]> {
        const url = `${path}?${new URLSearchParams({ ...query, limit: String(PAGE_SIZE) }).toString()}`;
        if (!this.largeSelections.has(url)) {
            const page = await this.requester.request(async ({ get }) =>
                parseListPage(JSON.parse(await get(url)), parseWorkloadPod),
            );
            if (!page.metadata?.continue) return page.items;
            this.largeSelections.add(url);
        }
        return (await this.podsAt(path).read()).filter(matches);
    }
}

function podsPath(namespace: string): string {
    return `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods`;
}

export function parseWorkloadPod(json: unknown): WorkloadPod {
    const { namespace, name, uid, phase, mirror, ownerKind, gracePeriod, ...details } = parsePod(json);
    const { deleting, finalizers, ready, labels = {}, claims = [], tolerations = [] } = details;
    const pod = JsonReader.of(json);
    const spec = pod.object("spec");
    const status = pod.object("status");
    const nodeName = spec.string("nodeName");
    const scheduledCondition = nodeName === undefined ? findCondition(status, "PodScheduled") : undefined;
    const fault = findPodFault(name, status);
    const pendingState = scheduledCondition?.string("reason") === "Unschedulable" ? "unschedulable" : "starting";
    const liveState = ready === true ? "ready" : pendingState;
    const hasEnded = deleting || hasFinished({ phase });
    const awaitsFinalizers = deleting && hasFinished({ phase }) && finalizers.length > 0;
    const containerStatuses = [...status.list("initContainerStatuses"), ...status.list("containerStatuses")];
    const problem = fault
        ? [fault.reason, fault.message].filter(Boolean).join(": ")
        : (scheduledCondition ?? findCondition(status, "Ready"))?.string("message");
    const placement = parsePlacement(pod);
    const spreadKeys = placement.spread.filter(({ isRequired }) => isRequired).map(({ topologyKey }) => topologyKey);
    const owner = parseControllingOwner(pod.object("metadata"));
    const writableHostPaths = volumesOfType("hostPath", spec).flatMap((volume) => writablePathsOf(volume, spec));
    return {
        namespace,
        name,
        uid,
        labels,
        phase,
        mirror,
        ownerKind,
        gracePeriod,
        spreadKeys,
        nodeName,
        claims,
        tolerations,
        owner,
        placement,
        containers: hashContainers(spec, [name, owner?.name ?? name]),
        hasStarted: containerStatuses.some(hasRun),
        createdAt: Date.parse(pod.object("metadata").time("creationTimestamp") ?? "") || 0,
        state: hasEnded ? "ended" : liveState,
        problem: awaitsFinalizers ? `waiting for finalizers: ${finalizers.join(", ")}` : problem,
        awaitsFinalizers,
        crashes: containerStatuses.flatMap((container) => parseCrash(container) ?? []),
        acceptedAt: Date.parse(status.time("startTime") ?? "") || undefined,
        priority: spec.integer("priority") ?? 0,
        isFailing: fault !== undefined,
        readySince: Date.parse(findCondition(status, "Ready")?.time("lastTransitionTime") ?? "") || 0,
        runningSince: parseRunningSince(status),
        restartPolicy: spec.string("restartPolicy") ?? "Always",
        hasReadinessCheck:
            spec.list("readinessGates").length > 0 ||
            spec.list("containers").some((container) => container.has("readinessProbe")),
        antiAffinityKeys: placement.antiAffinity
            .filter(({ selector }) => matchesSelector(labels, selector))
            .map(({ topologyKey }) => topologyKey),
        nodeLabelKeys: [
            ...placement.nodeTerms.flat().flatMap(({ key }) => (key === "metadata.name" ? [] : key)),
            ...spreadKeys,
        ],
        ephemeralClaims: volumesOfType("ephemeral", spec).map((volume) => `${name}-${volume.requiredString("name")}`),
        writesHostPath: writableHostPaths.length > 0,
        ...(writableHostPaths.length > 0 && { writableHostPaths }),
        ...omitUndefined({ runtimeClass: spec.string("runtimeClassName") }),
    };
}

function parseRunningSince(status: JsonReader): number | undefined {
    const startTimes = status.list("containerStatuses").map((container) => {
        const startedAt = container.object("state").object("running").time("startedAt");
        return container.boolean("started") === false ? NaN : Date.parse(startedAt ?? "");
    });
    const latest = Math.max(...startTimes);
    return Number.isFinite(latest) ? latest : undefined;
}

function parseCrash(container: JsonReader): Crash | undefined {
    const [state, previous] = [container.object("state"), container.object("lastState").object("terminated")];
    const hasCompleted = state.object("terminated").integer("exitCode") === 0;
    // containerd reports "Unknown" for a container that a reboot has stopped.
    if (hasCompleted || (previous.integer("exitCode") ?? 0) === 0 || previous.string("reason") === "Unknown")
        return undefined;
    const finishedAt = Date.parse(previous.time("finishedAt") ?? "");
    const delayMs = Date.parse(state.object("running").time("startedAt") ?? "") - finishedAt;
    return {
        // A container that could not be started has the start time 0.
        uptimeMs: finishedAt - (Date.parse(previous.time("startedAt") ?? "") || finishedAt) || 0,
        isRepeated: state.object("waiting").string("reason") === "CrashLoopBackOff" || delayMs >= FIRST_BACK_OFF_MS,
    };
}

function hasRun(container: JsonReader): boolean {
    return [container.object("state"), container.object("lastState")].some(
        (state) => state.has("running") || state.has("terminated"),
    );
}

/** Omits what differs between replicas: their `ownNames` in arguments, and image tags during an update. */
function hashContainers(spec: JsonReader, ownNames: readonly string[]): string {
    const withoutNames = (word: string): string => ownNames.reduce((text, name) => text.replaceAll(name, ""), word);
    const containers = spec
        .list("containers")
        .map((container) => [
            container.string("name"),
            container.string("image")?.replace(/[:@][^/]*$/, ""),
            [...container.strings("command"), ...container.strings("args")].map(withoutNames),
        ]);
    return sha256Hex(JSON.stringify(containers)).slice(0, 8);
}

function volumesOfType(source: string, spec: JsonReader): JsonReader[] {
    return spec.list("volumes").filter((volume) => volume.has(source));
}

/** Where the pod may store data in this hostPath volume. A socket holds no data. */
function writablePathsOf(volume: JsonReader, spec: JsonReader): string[] {
    const source = volume.object("hostPath");
    if (source.string("type") === "Socket") return [];
    const mounts = [...spec.list("initContainers"), ...spec.list("containers")]
        .flatMap((container) => container.list("volumeMounts"))
        .filter((mount) => mount.string("name") === volume.string("name"));
    const writable = mounts.filter((mount) => mount.boolean("readOnly") !== true);
    const subPaths = mounts.length === 0 ? [""] : writable.map((mount) => mount.string("subPath") ?? "");
    return subPaths.map((subPath) => posix.resolve("/", source.string("path") ?? "", subPath));
}
