/** The simulated kube-apiserver: authentication, health endpoints and request routing. */
import type { Duplex } from "node:stream";
import { TIMING } from "../timing";
import { ControllerDaemon } from "../k0s/controller";
import type { SimCluster } from "../k0s/cluster";
import { EtcdError } from "../model/etcd";
import type { SimHost } from "../model/host";
import type { SimWorld } from "../model/world";
import { discover } from "./api-discovery";
import { serveObjects } from "./api-objects";
import { BOOKMARK_SECONDS, historyOf } from "./api-watch";
import { HttpsServer } from "./https-server";
import type { HttpRequest, HttpResponse } from "./in-memory/http";
import { withRenewals } from "./kubelet-leases";
import { type ApiRequest, type ApiResponse, parseTarget, StatusError } from "./api-request";

/** These fields are stored in simulated time. Responses convert them, because clients compare them with real clocks. */
const TIME_FIELDS =
    /("(?:creationTimestamp|deletionTimestamp|lastTransitionTime|lastHeartbeatTime|startTime|startedAt)":")([^"]*)/g;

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
        const known = this.servers.get(host);
        if (known?.daemon === daemon) return known.server;
        known?.server.closeAllConnections();
        // Each host presents its own certificate. The first host to be contacted falls back to `pki.apiServer`.
        const position = known === undefined ? this.servers.size : [...this.servers.keys()].indexOf(host);
        const { cert, key } = pki.otherApiServers[(position - 1) % pki.otherApiServers.length] ?? pki.apiServer;
        const server = new HttpsServer({
            identity: { cert, key, ca: pki.ca },
            answer: (request) => this.handleRequest(host, daemon, request),
        });
        this.servers.set(host, { daemon, server });
        return server;
    }

    private async handleRequest(
        host: SimHost,
        daemon: ControllerDaemon,
        incoming: HttpRequest,
    ): Promise<HttpResponse | undefined> {
        try {
            const request = parseRequest(incoming);
            const { status, content } = await this.respond(host, daemon, incoming, request);
            if (!daemon.isApiRunning || host.units.daemon !== daemon) return undefined;
            const isText = typeof content === "string";
            const body = isText ? content : this.render(content);
            const headers = {
                "content-type": isText ? "text/plain" : "application/json",
                date: new Date(this.toHostTime(Date.now())).toUTCString(),
            };
            this.onResponse?.(incoming, body);
            return { status, headers, body };
        } catch (error) {
            this.world().events.add("problem", `the simulated API failed: ${(error as Error).stack}`, {
                host: host.name,
            });
            return undefined;
        }
    }

    private async respond(
        host: SimHost,
        daemon: ControllerDaemon,
        incoming: HttpRequest,
        request: ApiRequest,
    ): Promise<ApiResponse> {
        const { cluster, member } = daemon;
        if (cluster === undefined || member === undefined) return { status: 503, content: "starting" };
        if (request.path.startsWith("/readyz") || request.path === "/livez" || request.path === "/healthz") {
            return this.health(daemon, request.path);
        }
        if (!incoming.isAuthorized) {
            return new StatusError(401, "Unauthorized", "Unauthorized").response;
        }
        if (request.path === "/version") return { status: 200, content: versionOf(daemon) };
        try {
            cluster.beforeRequest?.(request.method);
            await this.waitForEtcd(daemon);
            if (request.query.has("watch")) await this.world().clock.wait(BOOKMARK_SECONDS);
            return this.world().runAtomically(() => this.serve(host, cluster, request));
        } catch (error) {
            if (error instanceof StatusError) return error.response;
            if (error instanceof EtcdError) return new StatusError(500, "InternalError", error.message).response;
            throw error;
        }
    }

    private serve(host: SimHost, cluster: SimCluster, request: ApiRequest): ApiResponse {
        const discovered = request.method === "GET" ? discover(cluster, request.path) : undefined;
        if (discovered !== undefined) return discovered;
        const target = parseTarget(cluster, request.path);
        if (target === undefined) {
            throw new StatusError(404, "NotFound", "the server could not find the requested resource");
        }
        if (request.method !== "GET") {
            const values = { body: JSON.stringify(request.body ?? null) };
            this.world().events.add("api-write", `${request.method} ${request.path}`, { host: host.name, values });
        }
        if (request.query.has("watch")) {
            const events = historyOf(cluster, target.resource).since(Number(request.query.get("resourceVersion")));
            return { status: 200, content: events.map((event) => `${this.render(event)}\n`).join("") };
        }
        const response = serveObjects(cluster, target, request);
        const { clock } = this.world();
        return withRenewals(cluster, target, response, (second) =>
            this.toHostTime(clock.toEpochMs(second) + clock.drift),
        );
    }

    /**
     * If etcd hangs or has no quorum, every health endpoint except `/livez` responds with 500 after 2 s, as the real
     * `/readyz/etcd` does when etcd hangs (see docs/development/observed.md 6).
     */
    private async health(daemon: ControllerDaemon, path: string): Promise<ApiResponse> {
        const { cluster, member } = daemon;
        const isHealthy =
            cluster !== undefined && member !== undefined && daemon.alive && cluster.etcd.hasQuorum(member.id);
        if (path === "/livez" || isHealthy) return { status: 200, content: "ok" };
        await this.world().clock.wait(TIMING.readyzEtcd);
        const content = "internal server error: error getting data from etcd: context deadline exceeded\n";
        return { status: 500, content };
    }

    private async waitForEtcd({ alive, cluster, member }: ControllerDaemon): Promise<void> {
        if (alive && cluster !== undefined && member !== undefined) return cluster.etcd.waitForCommit(member.id);
        await this.world().clock.wait(TIMING.etcdRequest);
        throw new EtcdError(14, "request timed out");
    }

    /** Converts a time of this process to the time on the simulated hosts' clocks. */
    private toHostTime(milliseconds: number): number {
        return milliseconds + this.world().clockSkew * 1000;
    }

    private render(content: object): string {
        const { drift } = this.world().clock;
        if (Math.abs(this.toHostTime(drift)) < 1) return JSON.stringify(content);
        const toServedTime = (time: string): Date => new Date(this.toHostTime(Date.parse(time) + drift));
        return JSON.stringify(content).replace(
            TIME_FIELDS,
            (_, key: string, time: string) =>
                key +
                toServedTime(time)
                    .toISOString()
                    .replace(/\.\d+Z$/, "Z"),
        );
    }
}

function versionOf({ config }: ControllerDaemon): object {
    const [major, minor] = config.version.replace(/^v/, "").split(".");
    return { major, minor, gitVersion: config.version.replace(/\+k0s.*$/, "+k0s"), platform: "linux/amd64" };
}

function parseRequest({ method, url, contentType = "application/json", body }: HttpRequest): ApiRequest {
    const { pathname: path, searchParams: query } = new URL(url, "https://localhost");
    return { method, path, query, contentType, body: body === "" ? undefined : (JSON.parse(body) as unknown) };
}
