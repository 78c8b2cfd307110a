/**
 * Caches and batches inspections of controllers. An inspection probes the host over SSH, then asks its API server and
 * etcd for their IDs. It shows whether the controller can be a helper, through which operations on other hosts reach
 * the cluster.
 */
import { createHash } from "node:crypto";
import type { HostView, ProbePaths } from "../adapters/host";
import { before, Deadline } from "../basics/deadline";
import { ConnectionError, HostKeyError } from "../basics/errors";
import type { Connection, ControllerAddress } from "../model/inputs";
import { Rounds } from "../basics/rounds";
import { FINDING_HELPER } from "./agreement";
import {
    type ClusterConnection,
    type ControllerClients,
    describeController,
    type Material,
    type Described,
    identify,
    openController,
    readAhead,
    UnusableHelper,
} from "./controller";
import type { HostFacts } from "../model/host";
import { SharedClients } from "./shared-clients";

/**
 * How long, in milliseconds, read-only callers may reuse a controller's cluster identity and its host facts. The facts
 * are kept longer, because reading them requires remote commands.
 */
const IDENTITY_MAX_AGE = 2000;
const FACTS_MAX_AGE = 60_000;

/** The host is unreachable by SSH. */
export class AwayError extends ConnectionError {}

export type OpenHost = (address: string, connection: Connection) => HostView;

export interface ControllerRequest {
    readonly controller: ControllerAddress;
    /** Default paths for the probe. Paths that k0s reports take precedence. */
    readonly paths: ProbePaths;
    /** The caller accepts a recent result from another caller's inspection. */
    readonly isReadOnlyCaller: boolean;
    /** Limits the whole wait, including the time until the inspection starts. */
    readonly deadline: Deadline;
    /** Milliseconds for the inspection itself. */
    readonly limit: number;
}

/** A controller whose host was probed successfully. */
export interface FoundController {
    readonly facts: HostFacts;
    /** Throws if the controller cannot be a helper. */
    connect(): ClusterConnection;
}

interface Usable {
    readonly facts: HostFacts;
    /** When the host was probed, and when its API server and etcd were queried. */
    readonly probedAt: number;
    readonly askedAt: number;
    readonly shared: SharedClients;
    readonly described: Described;
}

type Inspection = Usable | (Pick<Usable, "facts" | "askedAt"> & { readonly error: unknown });

/**
 * Shares the inspections and clients of one controller among all operations in this process that use the same
 * credentials.
 */
class SharedController {
    private host: HostView | undefined;
    private shared: SharedClients | undefined;
    private latest: Inspection | undefined;
    private underWay: { readonly askedAt: number; readonly inspection: Promise<Inspection> } | undefined;
    private sharedProbe: Promise<HostFacts> | undefined;
    private readonly rounds = new Rounds((requests: readonly ControllerRequest[]) => this.begin(requests));

    constructor(
        private readonly open: () => HostView,
        private readonly paths: ProbePaths,
        private readonly clients: ControllerClients | undefined,
    ) {}

    /** Read-only callers may get a recent result. Others get a new inspection, batched with concurrent requests. */
    async find(request: ControllerRequest): Promise<FoundController> {
        const inspection = this.recent(request) ?? (await this.inspected(request));
        return {
            facts: inspection.facts,
            connect: () => {
                if ("error" in inspection) throw inspection.error;
                return this.connection(inspection);
            },
        };
    }

    /** Shares a probe that is already in progress. Only for read-only callers. */
    async probeShared(runProbe: () => Promise<HostFacts>): Promise<HostFacts> {
        if (this.sharedProbe !== undefined) return this.sharedProbe.catch(runProbe);
        this.sharedProbe = runProbe();
        try {
            return await this.sharedProbe;
        } finally {
            this.sharedProbe = undefined;
        }
    }

    private connection({ shared, described }: Usable): ClusterConnection {
        const { helper, kube, etcd, apiPort } = shared.opened;
        const invalidateCache = (): void => {
            if (this.shared === shared) this.latest = this.underWay = undefined;
        };
        return {
            ...{ helper, kube, etcd, apiPort, invalidateCache },
            ...described,
            kubeAt: (address, timeout) => shared.opened.kubeAt(address, timeout),
            etcdAt: (host, timeout) => shared.opened.etcdAt(host, timeout),
            close: shared.use(),
        };
    }

    private recent({ isReadOnlyCaller }: ControllerRequest): Usable | undefined {
        const known = isReadOnlyCaller ? this.usable() : undefined;
        return known !== undefined && isWithinAge(known.askedAt, IDENTITY_MAX_AGE) ? known : undefined;
    }

    private inspected(request: ControllerRequest): Promise<Inspection> {
        const { host } = request.controller;
        const timeoutError = (): Error =>
            new ConnectionError({ stage: FINDING_HELPER, host, what: "no response in time" });
        return before(request.deadline, this.inProgress(request) ?? this.rounds.ask(request), timeoutError);
    }

    /** Returns the inspection in progress, if the caller is read-only and it started recently. */
    private inProgress({ isReadOnlyCaller }: ControllerRequest): Promise<Inspection> | undefined {
        const { underWay } = this;
        return isReadOnlyCaller && underWay !== undefined && isWithinAge(underWay.askedAt, IDENTITY_MAX_AGE)
            ? underWay.inspection
            : undefined;
    }

    /** The latest inspection, if it succeeded and its clients are still open. */
    private usable(): Usable | undefined {
        const { latest } = this;
        if (latest === undefined || "error" in latest) return undefined;
        return latest.shared === this.shared && !latest.shared.isOver ? latest : undefined;
    }

    private begin(requests: readonly ControllerRequest[]): Promise<Inspection> {
        const begun = { askedAt: performance.now(), inspection: this.inspect(requests) };
        const ended = (): void => {
            if (this.underWay === begun) this.underWay = undefined;
        };
        this.underWay = begun;
        begun.inspection.then(ended, ended);
        return begun.inspection;
    }

    private async inspect(requests: readonly ControllerRequest[]): Promise<Inspection> {
        const deadline = Deadline.after(Math.max(...requests.map(({ limit }) => limit))).withListener((seen) =>
            requests.forEach((request) => request.deadline.reportStatus(seen)),
        );
        const found = (await this.refreshIdentity(requests)) ?? (await this.inspectFully(requests, deadline));
        // Concurrent inspections can finish out of order.
        if (this.latest === undefined || this.latest.askedAt <= found.askedAt) this.latest = found;
        return found;
    }

    /**
     * Refreshes only the cluster and member identity, which suffices for read-only callers and runs no remote command.
     */
    private async refreshIdentity(requests: readonly ControllerRequest[]): Promise<Usable | undefined> {
        const known = requests.every(({ isReadOnlyCaller }) => isReadOnlyCaller) ? this.usable() : undefined;
        if (known === undefined || !isWithinAge(known.probedAt, FACTS_MAX_AGE)) return undefined;
        const { shared, described } = known;
        const askedAt = performance.now();
        try {
            const helperFacts = { ...described.helperFacts, ...(await shared.using(identify)) };
            return { ...known, askedAt, described: { ...described, helperFacts } };
        } catch {
            return undefined;
        }
    }

    private async inspectFully(requests: readonly ControllerRequest[], deadline: Deadline): Promise<Inspection> {
        const askedAt = performance.now();
        const host = this.connectedHost();
        const runProbe = (): Promise<HostFacts> => host.probe(this.paths, deadline);
        const isReadOnly = requests.every(({ isReadOnlyCaller }) => isReadOnlyCaller);
        const prefetching = this.readAhead(host, deadline);
        const facts = await (isReadOnly ? this.probeShared(runProbe) : runProbe()).catch((error: unknown) => {
            if (this.host === host) this.host = undefined;
            throw classifySshError(error);
        });
        try {
            return {
                facts,
                probedAt: askedAt,
                askedAt,
                ...(await this.describe(host, facts, await prefetching, deadline)),
            };
        } catch (error) {
            this.shared = undefined;
            return { facts, askedAt, error };
        }
    }

    /**
     * A host view stays bound to the first machine that responded. Once its SSH connection is lost, later callers get a
     * new view, and possibly another machine.
     */
    private connectedHost(): HostView {
        if (this.host?.isLost !== false) this.host = this.open();
        return this.host;
    }

    /**
     * Prefetches the controller's credentials and configuration. Skipped while clients are open, because they can
     * probably be reused.
     */
    private async readAhead(host: HostView, deadline: Deadline): ReturnType<typeof readAhead> {
        const isNew = this.shared?.isOver !== false;
        return isNew ? readAhead(host, this.paths.dataDir, deadline, this.clients) : undefined;
    }

    /** Tries the existing clients first, and creates new ones if they are outdated or fail. */
    private async describe(
        host: HostView,
        facts: HostFacts,
        prefetched: Material | undefined,
        deadline: Deadline,
    ): Promise<Pick<Usable, "shared" | "described">> {
        const known = this.shared;
        const canReuseClients = known !== undefined && known.host === host && !known.isOver && known.opened.fits(facts);
        if (canReuseClients) {
            try {
                return {
                    shared: known,
                    described: await known.using((opened) => describeController(opened, facts, prefetched, deadline)),
                };
            } catch (error) {
                if (error instanceof UnusableHelper) throw error;
            }
        }
        const shared = new SharedClients(host, await openController(host, facts, prefetched, deadline, this.clients));
        const described = await shared.using((opened) => describeController(opened, facts, prefetched, deadline));
        this.shared = shared;
        return { shared, described };
    }
}

/** Callers share controllers only if they use the same `OpenHost` function. */
const known = new WeakMap<OpenHost, Map<string, SharedController>>();

/** Inspects a controller. Throws an AwayError if its host is unreachable. */
export function findController(
    request: ControllerRequest,
    openHost: OpenHost,
    clients: ControllerClients | undefined,
): Promise<FoundController> {
    return sharedController(request, openHost, clients).find(request);
}

/**
 * Runs the probe, or shares one in progress. In a refresh, a controller is probed both as a node and as the helper of
 * other nodes.
 */
export function probeShared(
    asked: Pick<ControllerRequest, "controller" | "paths">,
    openHost: OpenHost,
    runProbe: () => Promise<HostFacts>,
): Promise<HostFacts> {
    return sharedController(asked, openHost).probeShared(runProbe);
}

function sharedController(
    { controller, paths }: Pick<ControllerRequest, "controller" | "paths">,
    openHost: OpenHost,
    clients?: ControllerClients,
): SharedController {
    const controllers = known.get(openHost) ?? new Map<string, SharedController>();
    known.set(openHost, controllers);
    const key = keyOf(controller, paths);
    const open = (): HostView => openHost(controller.host, controller.connection);
    const shared = controllers.get(key) ?? new SharedController(open, paths, clients);
    controllers.set(key, shared);
    return shared;
}

/** Requests share nothing if their credentials, host key or paths differ. */
function keyOf({ host, connection }: ControllerAddress, { dataDir, k0sPath, kubeletRootDir }: ProbePaths): string {
    return createHash("sha256")
        .update(JSON.stringify([host, connection, dataDir, k0sPath, kubeletRootDir]))
        .digest("hex");
}

function isWithinAge(moment: number, milliseconds: number): boolean {
    return performance.now() - moment < milliseconds;
}

function classifySshError(error: unknown): unknown {
    const isAway = error instanceof ConnectionError && !(error instanceof HostKeyError);
    return isAway ? new AwayError({ ...error.details, retryable: error.retryable, cause: error }) : error;
}
