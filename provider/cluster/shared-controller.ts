/**
 * Every node operation reaches Kubernetes and etcd through an existing controller, called its "helper". The operation
 * must first inspect that controller. This file shares inspections, so that a refresh of 100 workers does not inspect
 * the same controller 100 times.
 *
 * An inspection has two parts:
 * 1. The "probe" runs commands over SSH, and returns the state of the host (the "facts").
 * 2. Queries to the API server and etcd return the cluster IDs and the etcd member ID (the "identity").
 *
 * A caller that changes the cluster needs current data, so it shares only an inspection that starts after its request.
 * A read-only caller may also reuse a recent inspection, or an inspection in progress. A "witness" only confirms the
 * helper's cluster, so it repeats the queries but may reuse a probe.
 */
import type { HostView, ProbePaths } from "../adapters/host";
import { awaitWithDeadline, Deadline } from "../basics/deadline";
import { ConnectionError, isFailure, NO_ACCESS, UNREACHABLE } from "../basics/errors";
import { sha256Hex } from "../basics/hash";
import type { Connection, ControllerAddress } from "../model/inputs";
import { ReadBatcher } from "../basics/read-batcher";
import { HELPER_SEARCH } from "./same-cluster";
import {
    type ClusterConnection,
    type ControllerClientFactory,
    describeController,
    type ControllerFiles,
    type ControllerDescription,
    readControllerIdentity,
    openController,
    prefetchControllerFiles,
} from "./controller";
import { UnusableHelper } from "./unusable-helper";
import { locateBinary } from "./helper-binary";
import type { HostFacts } from "../model/host";
import { SharedClients } from "./shared-clients";

/** Milliseconds for which read-only callers may reuse a controller's identity. */
const IDENTITY_MAX_AGE = 2000;
/** The same limit for the host's facts. This limit is longer, because a probe requires remote commands. */
const FACTS_MAX_AGE = 60_000;

export type HostOpener = (address: string, connection: Connection) => HostView;

export interface ControllerRequest {
    readonly controller: ControllerAddress;
    /** Default paths for the probe. Paths that k0s reports take precedence. */
    readonly paths: ProbePaths;
    /** The caller accepts a recent result from another caller's inspection. */
    readonly isReadOnlyCaller: boolean;
    /** The caller needs only the controller's current identity, and accepts an earlier probe of its host. */
    readonly isWitness?: boolean;
    /** Limits the whole wait, including the time until the inspection starts. */
    readonly deadline: Deadline;
    /** Milliseconds for the inspection itself. */
    readonly inspectionTimeout: number;
}

/** A controller whose host was probed successfully. */
export interface FoundController {
    readonly facts: HostFacts;
    /** Throws if the controller cannot be a helper. */
    connect(): ClusterConnection;
}

interface SuccessfulInspection {
    readonly facts: HostFacts;
    /** When the host was probed. */
    readonly probedAt: number;
    /** When the API server and etcd were queried. */
    readonly queriedAt: number;
    /** The controller's Kubernetes and etcd clients, with a reference count. */
    readonly sharedClients: SharedClients;
    /** The controller's identity and k0s configuration. */
    readonly description: ControllerDescription;
}

/** An inspection has an `error` if the probe succeeded, but the controller cannot be a helper. */
type Inspection =
    SuccessfulInspection | (Pick<SuccessfulInspection, "facts" | "queriedAt"> & { readonly error: unknown });

/**
 * Shares the inspections and clients of one controller among all operations in this process that use the same
 * credentials.
 */
class SharedController {
    private host: HostView | undefined;
    private sharedClients: SharedClients | undefined;
    private latestInspection: Inspection | undefined;
    private inFlight: { readonly queriedAt: number; readonly inspection: Promise<Inspection> } | undefined;
    private sharedProbe: Promise<HostFacts> | undefined;
    private readonly batcher = new ReadBatcher((requests: readonly ControllerRequest[]) =>
        this.startInspection(requests),
    );

    constructor(
        private readonly openHost: () => HostView,
        private readonly paths: ProbePaths,
        /** Factories for the Kubernetes and etcd clients. Tests replace them. */
        private readonly clients: ControllerClientFactory | undefined,
    ) {}

    /** Read-only callers may get a recent result. Others get a new inspection, batched with concurrent requests. */
    async find(request: ControllerRequest): Promise<FoundController> {
        const inspection = this.findRecentInspection(request) ?? (await this.awaitInspection(request));
        return {
            facts: inspection.facts,
            connect: () => {
                if ("error" in inspection) throw inspection.error;
                return this.createConnection(inspection);
            },
        };
    }

    /** Shares a probe in progress. Calls `runProbe` if there is none or if it fails. Only for read-only callers. */
    async probeShared(runProbe: () => Promise<HostFacts>): Promise<HostFacts> {
        if (this.sharedProbe !== undefined) return this.sharedProbe.catch(runProbe);
        this.sharedProbe = runProbe();
        try {
            return await this.sharedProbe;
        } finally {
            this.sharedProbe = undefined;
        }
    }

    private createConnection({ sharedClients, description }: SuccessfulInspection): ClusterConnection {
        const { helperController, kube, etcd, apiPort } = sharedClients.controller;
        const invalidateCache = (): void => {
            if (this.sharedClients === sharedClients) this.latestInspection = this.inFlight = undefined;
        };
        return {
            helperController,
            kube,
            etcd,
            apiPort,
            invalidateCache,
            ...description,
            kubeAt: (address, timeout) => sharedClients.controller.kubeAt(address, timeout),
            etcdAt: (host, timeout) => sharedClients.controller.etcdAt(host, timeout),
            locateBinary: (deadline) => locateBinary(helperController, description.helperControllerFacts, deadline),
            // `acquire` takes a reference to the clients, and returns the function that releases the reference.
            close: sharedClients.acquire(),
        };
    }

    private findRecentInspection({ isReadOnlyCaller }: ControllerRequest): SuccessfulInspection | undefined {
        const cached = isReadOnlyCaller ? this.findUsableInspection() : undefined;
        return cached !== undefined && isWithinAge(cached.queriedAt, IDENTITY_MAX_AGE) ? cached : undefined;
    }

    private awaitInspection(request: ControllerRequest): Promise<Inspection> {
        const { host } = request.controller;
        const timeoutError = (): Error => new ConnectionError({ ...HELPER_SEARCH, host, what: "no response in time" });
        return awaitWithDeadline(
            request.deadline,
            this.findInFlightInspection(request) ?? this.batcher.read(request),
            timeoutError,
        );
    }

    /** For a read-only caller, returns the inspection in progress if that inspection started recently. */
    private findInFlightInspection({ isReadOnlyCaller }: ControllerRequest): Promise<Inspection> | undefined {
        const { inFlight } = this;
        if (!isReadOnlyCaller || inFlight === undefined) return undefined;
        return isWithinAge(inFlight.queriedAt, IDENTITY_MAX_AGE) ? inFlight.inspection : undefined;
    }

    /** The latest inspection, if it succeeded and its clients are still open. */
    findUsableInspection(): SuccessfulInspection | undefined {
        const { latestInspection } = this;
        if (latestInspection === undefined || "error" in latestInspection) return undefined;
        const { sharedClients } = latestInspection;
        if (sharedClients !== this.sharedClients || sharedClients.isClosedOrLost) return undefined;
        return latestInspection;
    }

    private startInspection(requests: readonly ControllerRequest[]): Promise<Inspection> {
        const entry = { queriedAt: performance.now(), inspection: this.inspect(requests) };
        const clearInFlight = (): void => {
            if (this.inFlight === entry) this.inFlight = undefined;
        };
        this.inFlight = entry;
        entry.inspection.then(clearInFlight, clearInFlight);
        return entry.inspection;
    }

    private async inspect(requests: readonly ControllerRequest[]): Promise<Inspection> {
        const longestTimeout = Math.max(...requests.map(({ inspectionTimeout }) => inspectionTimeout));
        const deadline = Deadline.after(longestTimeout).withListener((status) =>
            requests.forEach((request) => request.deadline.reportStatus(status)),
        );
        const inspection = (await this.refreshIdentity(requests)) ?? (await this.inspectFully(requests, deadline));
        // Concurrent inspections can finish out of order.
        if (this.latestInspection === undefined || this.latestInspection.queriedAt <= inspection.queriedAt)
            this.latestInspection = inspection;
        return inspection;
    }

    /**
     * A shortcut for read-only callers and witnesses: queries the identity again, but reuses the cached probe. Returns undefined if a
     * full inspection is needed.
     */
    private async refreshIdentity(requests: readonly ControllerRequest[]): Promise<SuccessfulInspection | undefined> {
        if (!requests.every(({ isReadOnlyCaller, isWitness }) => isReadOnlyCaller || isWitness)) return undefined;
        const cached = this.findUsableInspection();
        if (cached === undefined || !isWithinAge(cached.probedAt, FACTS_MAX_AGE)) return undefined;
        const { sharedClients, description } = cached;
        const queriedAt = performance.now();
        try {
            const helperControllerFacts = {
                ...description.helperControllerFacts,
                ...(await sharedClients.withClients(readControllerIdentity)),
            };
            return { ...cached, queriedAt, description: { ...description, helperControllerFacts } };
        } catch {
            return undefined;
        }
    }

    private async inspectFully(requests: readonly ControllerRequest[], deadline: Deadline): Promise<Inspection> {
        const queriedAt = performance.now();
        const host = this.connectedHost();
        const isReadOnly = requests.every(({ isReadOnlyCaller }) => isReadOnlyCaller);
        const prefetching = this.prefetchFiles(host, deadline);
        // A refresh of this controller may share the probe, and needs all facts.
        const probing = isReadOnly
            ? this.probeShared(() => host.probe(this.paths, deadline))
            : host.probe(this.paths, deadline, "peer");
        const facts = await probing.catch((error: unknown) => {
            if (this.host === host) this.host = undefined;
            throw classifySshError(error);
        });
        try {
            const { sharedClients, description } = await this.openAndDescribe(host, facts, await prefetching, deadline);
            return { facts, probedAt: queriedAt, queriedAt, sharedClients, description };
        } catch (error) {
            this.sharedClients = undefined;
            return { facts, queriedAt, error };
        }
    }

    /**
     * Returns the current `HostView`, or opens a new one if its SSH connection was lost. A view stays bound to the
     * first machine that responded, so only a new view can reach a machine that has taken over the address.
     */
    private connectedHost(): HostView {
        if (this.host?.isDisconnected !== false) this.host = this.openHost();
        return this.host;
    }

    /**
     * Prefetches the controller's credentials and configuration. Skipped while clients are open, because they can
     * probably be reused, and if the host was no usable controller at the last inspection.
     */
    private async prefetchFiles(host: HostView, deadline: Deadline): ReturnType<typeof prefetchControllerFiles> {
        const hasFailed = this.latestInspection !== undefined && "error" in this.latestInspection;
        const needsNewClients = !hasFailed && this.sharedClients?.isClosedOrLost !== false;
        return needsNewClients ? prefetchControllerFiles(host, this.paths.dataDir, deadline, this.clients) : undefined;
    }

    /** Tries the existing clients first, and creates new ones if they are outdated or fail. */
    private async openAndDescribe(
        host: HostView,
        facts: HostFacts,
        prefetched: ControllerFiles | undefined,
        deadline: Deadline,
    ): Promise<Pick<SuccessfulInspection, "sharedClients" | "description">> {
        const describeWith = (clients: SharedClients): Promise<ControllerDescription> =>
            clients.withClients((controller) => describeController(controller, facts, prefetched, deadline));
        const cached = this.sharedClients;
        const canReuseClients =
            cached !== undefined &&
            cached.host === host &&
            !cached.isClosedOrLost &&
            cached.controller.isStillValid(facts);
        if (canReuseClients) {
            try {
                return { sharedClients: cached, description: await describeWith(cached) };
            } catch (error) {
                // The controller itself is unsuitable, so new clients would not help.
                if (error instanceof UnusableHelper) throw error;
            }
        }
        const controller = await openController(host, facts, prefetched, deadline, this.clients);
        const sharedClients = new SharedClients(host, controller);
        const description = await describeWith(sharedClients);
        this.sharedClients = sharedClients;
        return { sharedClients, description };
    }
}

/** Callers share controllers only if they use the same `HostOpener` function. */
const controllerCache = new WeakMap<HostOpener, Map<string, SharedController>>();

/** Inspects a controller. The error's source is `login` if its host is unreachable, or denies access. */
export function findController(
    request: ControllerRequest,
    openHost: HostOpener,
    clients: ControllerClientFactory | undefined,
): Promise<FoundController> {
    return getSharedController(request, openHost, clients).find(request);
}

/** True if the controller's latest inspection succeeded, and its clients are still open. */
export function wasUsable(
    request: Pick<ControllerRequest, "controller" | "paths">,
    openHost: HostOpener,
    clients: ControllerClientFactory | undefined,
): boolean {
    return getSharedController(request, openHost, clients).findUsableInspection() !== undefined;
}

/**
 * Runs the probe, or shares one in progress. In a refresh, a controller is probed both as a node and as the helper of
 * other nodes.
 */
export function probeShared(
    request: Pick<ControllerRequest, "controller" | "paths">,
    openHost: HostOpener,
    runProbe: () => Promise<HostFacts>,
): Promise<HostFacts> {
    return getSharedController(request, openHost).probeShared(runProbe);
}

function getSharedController(
    { controller, paths }: Pick<ControllerRequest, "controller" | "paths">,
    openHost: HostOpener,
    clients?: ControllerClientFactory,
): SharedController {
    const controllers = controllerCache.getOrInsert(openHost, new Map());
    const key = cacheKey(controller, paths);
    const open = (): HostView => openHost(controller.host, controller.connection);
    return controllers.getOrInsertComputed(key, () => new SharedController(open, paths, clients));
}

/** Requests share nothing if their credentials, host key or paths differ. */
function cacheKey({ host, connection }: ControllerAddress, { dataDir, k0sPath, kubeletRootDir }: ProbePaths): string {
    return sha256Hex(JSON.stringify([host, connection, dataDir, k0sPath, kubeletRootDir]));
}

function isWithinAge(timestamp: number, milliseconds: number): boolean {
    return performance.now() - timestamp < milliseconds;
}

function classifySshError(error: unknown): unknown {
    if (!isFailure(error, UNREACHABLE, NO_ACCESS)) return error;
    const kind = isFailure(error, UNREACHABLE) ? error.kind : "no-access";
    return new ConnectionError({ ...error.details, source: "login", kind, cause: error });
}
