/** The simulated kube-apiserver: authentication, readiness endpoints and request routing. */
import type { Duplex } from "node:stream";
import { TIMING } from "../timing";
import { ControllerDaemon } from "../k0s/controller";
import type { SimCluster } from "../k0s/cluster";
import { EtcdError, GRPC } from "../model/etcd";
import type { SimHost } from "../model/host";
import { type KubeObject, RESOURCES } from "../model/store";
import type { SimWorld } from "../model/world";
import { discover } from "./api-discovery";
import { serveObjects } from "./api-objects";
import { BOOKMARK_SECONDS, watchHistoryOf } from "./api-watch";
import { HttpsServer } from "./https-server";
import type { HttpRequest, HttpResponse } from "./in-memory/http";
import { withRenewals } from "./kubelet-leases";
import { type ApiRequest, type ApiResponse, parseTarget, StatusError } from "./api-request";
import { requireAccepted } from "./request-settings";
import { memoized } from "../model/memoized";

/** These fields are stored in simulated time. Responses convert them, because clients compare them with real clocks. */
const TIME_FIELDS =
    /("(?:creationTimestamp|deletionTimestamp|lastTransitionTime|lastTimestamp|lastHeartbeatTime|startTime|startedAt|finishedAt)":")([^"]*)/g;

const FAILURES = {
    429: new StatusError(429, "TooManyRequests", "Too many requests, please try again later."),
    500: new StatusError(500, "InternalError", "etcdserver: leader changed"),
    503: new StatusError(503, "ServiceUnavailable", "the server is currently unable to handle the request"),
};

/** The HTTPS servers of all simulated controllers. No port is opened: callers pass connections to `accept`. */
export class ApiServers {
    /** Receives each request with the uncompressed body of its response. */
    onResponse: ((request: HttpRequest, body: string) => void) | undefined;
    private readonly servers = new Map<SimHost, { readonly daemon: ControllerDaemon; readonly server: HttpsServer }>();

    constructor(private readonly world: () => SimWorld) {}

    accept(host: SimHost, stream: Duplex): void {
        const { daemon } = host.units;
        if (!(daemon instanceof ControllerDaemon) || daemon.cluster === undefined) return void stream.destroy();
        stream.on("error", () => undefined);
        this.serverOf(host, daemon, daemon.cluster).accept(stream);
    }

    close(): void {
        for (const { server } of this.servers.values()) server.closeAllConnections();
        this.servers.clear();
    }

    private serverOf(host: SimHost, daemon: ControllerDaemon, { pki }: SimCluster): HttpsServer {
        const existing = this.servers.get(host);
        if (existing?.daemon === daemon) return existing.server;
        existing?.server.closeAllConnections();
        // The first host to be contacted presents `pki.apiServer`. Later hosts take turns with the other certificates.
        const position = existing === undefined ? this.servers.size : [...this.servers.keys()].indexOf(host);
        const { cert, key } = pki.otherApiServers[(position - 1) % pki.otherApiServers.length] ?? pki.apiServer;
        const server = new HttpsServer({
            identity: { cert, key, ca: pki.ca },
            respond: (request) => this.handleRequest(daemon, request),
        });
        this.servers.set(host, { daemon, server });
        return server;
    }

    /** Resolves to undefined if the API server stopped during the request, or if the simulation has a bug. */
    private async handleRequest(daemon: ControllerDaemon, incoming: HttpRequest): Promise<HttpResponse | undefined> {
        const { host } = daemon;
        const what = `${incoming.method} ${incoming.url.replace(/\?.*/, "")}`;
        const failure = this.world().requests.failureOf({ type: "api", host: host.name, what });
        if (failure === "dropped") return undefined;
        try {
            const { status, content } =
                typeof failure === "number" ? FAILURES[failure].response : await this.respond(daemon, incoming);
            if (failure === "lost" || !daemon.isApiRunning || host.units.daemon !== daemon) return undefined;
            const isText = typeof content === "string";
            const body = isText ? content : this.toJson(content);
            const headers = {
                "content-type": isText ? "text/plain" : "application/json",
                date: new Date(this.toHostTime(Date.now())).toUTCString(),
            };
            this.onResponse?.(incoming, body);
            return { status, headers, body };
        } catch (error) {
            const { stack } = error as Error;
            this.world().events.add("problem", `the simulated API failed: ${stack}`, { host: host.name });
            return undefined;
        }
    }

    private async respond(daemon: ControllerDaemon, incoming: HttpRequest): Promise<ApiResponse> {
        const request = parseRequest(incoming);
        const { cluster, member } = daemon;
        if (cluster === undefined || member === undefined) return { status: 503, content: "starting" };
        const failures = daemon.host.failingReadyChecks.map((name) => `[-]${name} failed: reason withheld\n`);
        if (request.path === "/readyz" && failures.length > 0)
            return { status: 500, content: `[+]ping ok\n${failures.join("")}readyz check failed\n` };
        if (request.path.startsWith("/readyz"))
            return this.readiness({ isEtcdHealthy: daemon.alive && cluster.etcd.hasQuorum(member.id) });
        if (!incoming.isAuthorized) return new StatusError(401, "Unauthorized", "Unauthorized").response;
        try {
            cluster.beforeRequest?.(request.method);
            await this.waitForEtcd(daemon);
            requireAccepted(daemon, request);
            if (request.query.has("watch")) await this.world().clock.wait(BOOKMARK_SECONDS);
            return this.world().runAtomically(() => this.serve(daemon, cluster, request));
        } catch (error) {
            if (error instanceof StatusError) return error.response;
            if (error instanceof EtcdError) return new StatusError(500, "InternalError", error.message).response;
            throw error;
        }
    }

    private serve(daemon: ControllerDaemon, cluster: SimCluster, request: ApiRequest): ApiResponse {
        const { host } = daemon;
        const discovered = request.method === "GET" ? discover(cluster, request.path) : undefined;
        if (discovered !== undefined) return discovered;
        const target = parseTarget(cluster, request.path);
        if (target === undefined)
            throw new StatusError(404, "NotFound", "the server could not find the requested resource");
        if (request.method === "POST" && target.resource === RESOURCES.pods && target.name === undefined) {
            const isDryRun = request.query.has("dryRun");
            cluster.apps.admitPod?.(request.body as KubeObject, { isDryRun });
            if (isDryRun) return { status: 201, content: request.body as KubeObject };
        }
        if (request.query.has("dryRun")) return { status: 201, content: {} };
        if (request.method !== "GET") {
            const values = { body: JSON.stringify(request.body ?? null) };
            this.world().events.add("api-write", `${request.method} ${request.path}`, { host: host.name, values });
        }
        if (request.query.has("watch")) {
            const events = watchHistoryOf(cluster, target.resource).since(
                Number(request.query.get("resourceVersion")),
                target.namespace,
            );
            return { status: 200, content: events.map((event) => `${this.toJson(event)}\n`).join("") };
        }
        if (target.resource === RESOURCES.secrets && target.name !== undefined) {
            const secret = cluster.store.get(target.resource, target.name, target.namespace);
            const error = secret && cluster.encryption.findReadError(daemon, secret);
            if (error !== undefined) throw new StatusError(500, "InternalError", `Internal error occurred: ${error}`);
        }
        const { clock } = this.world();
        const toServedTime = (simulatedTime: number) =>
            this.toHostTime(clock.toEpochMs(simulatedTime) + clock.realTimeOffsetMs);
        return withRenewals(cluster, target, serveObjects(cluster, target, request), toServedTime);
    }

    /**
     * If etcd hangs or has no quorum, every readiness endpoint responds with 500 after 2 s, as the real `/readyz/etcd`
     * does when etcd hangs (see docs/development/observed.md 6).
     */
    private async readiness({ isEtcdHealthy }: { isEtcdHealthy: boolean }): Promise<ApiResponse> {
        if (isEtcdHealthy) return { status: 200, content: "ok" };
        await this.world().clock.wait(TIMING.readyzEtcd);
        const content = "internal server error: error getting data from etcd: context deadline exceeded\n";
        return { status: 500, content };
    }

    private async waitForEtcd({ alive, cluster, member }: ControllerDaemon): Promise<void> {
        if (alive && cluster !== undefined && member !== undefined) return cluster.etcd.waitForCommit(member.id);
        await this.world().clock.wait(TIMING.etcdRequest);
        throw new EtcdError(GRPC.unavailable, "request timed out");
    }

    /** Converts a time of this process to the time on the simulated hosts' clocks. */
    private toHostTime(milliseconds: number): number {
        return milliseconds + this.world().clockSkew * 1000;
    }

    /** Serialises the content, and converts its `TIME_FIELDS` from simulated time to the hosts' clocks. */
    private toJson(content: object): string {
        const json = JSON.stringify(content);
        const offsetMs = this.toHostTime(this.world().clock.realTimeOffsetMs);
        if (Math.abs(offsetMs) < 1) return json;
        const convert = (time: string): string => formatSecond(Math.floor((Date.parse(time) + offsetMs) / 1000));
        return json
            .replace(TIME_FIELDS, (_match, fieldPrefix: string, time: string) => fieldPrefix + convert(time))
            .replace(TOKEN_EXPIRATION, (_match, prefix: string, time: string) => prefix + btoa(convert(atob(time))));
    }
}

/** In the Secret of a bootstrap token, in base64. */
const TOKEN_EXPIRATION = /("expiration":")([\w+/=]+)(?=")/g;

const formatSecond = memoized((second: number) => new Date(second * 1000).toISOString().replace(".000", ""));

function parseRequest({ method, url, contentType = "application/json", body }: HttpRequest): ApiRequest {
    const { pathname: path, searchParams: query } = new URL(url, "https://localhost");
    return { method, path, query, contentType, body: body === "" ? undefined : (JSON.parse(body) as unknown) };
}
