/** Writes to the Kubernetes API continuously, to measure its availability. */
import { Agent, request } from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { type Machine, runOn } from "./machines";

const REQUEST_TIMEOUT_MS = 3000;
const CONFIG_MAPS_PATH = "/api/v1/namespaces/default/configmaps";
const CONFIG_MAP_NAME = "written";

export interface WriteStats {
    readonly writes: number;
    /** Attempts that an API server did not accept. */
    readonly failures: number;
    /** The number of times that all API servers failed in a row. */
    readonly refusedByAll: number;
    /** Longest time between two writes that succeeded, in seconds. */
    readonly longestGap: number;
}

interface Kubeconfig {
    readonly clusters: readonly [{ readonly cluster: Record<string, string> }];
    readonly users: readonly [{ readonly user: Record<string, string> }];
}

/** Patches a ConfigMap in a loop, and switches to the next API server after each failure. */
export class ApiWriter {
    private stopped = false;
    private writes = 0;
    private failures = 0;
    private refusedByAll = 0;
    private longestGap = 0;
    /** The time and cause of each connection error, timeout and HTTP status above 404. */
    readonly errors: string[] = [];
    private readonly running: Promise<void>;

    private constructor(
        private readonly agent: Agent,
        private readonly servers: () => readonly Machine[],
        private readonly pauseMs: number,
        private readonly timeoutMs: number,
        private readonly options: { readonly user: string; readonly paddingBytes: number },
    ) {
        this.running = this.run();
    }

    /**
     * Starts writing with the admin kubeconfig of the controller `admin`. Without `keepAlive`, each write opens a new
     * connection. With `servername`, certificates must be valid for that name instead of the server's address. `user` is
     * impersonated.
     */
    static async start(
        admin: Machine,
        servers: () => readonly Machine[],
        {
            pauseMs = 50,
            keepAlive = true,
            servername = "",
            timeoutMs = REQUEST_TIMEOUT_MS,
            user = "",
            paddingBytes = 0,
        } = {},
    ): Promise<ApiWriter> {
        const { clusters, users } = parse(await runOn(admin, "cat /var/lib/k0s/pki/admin.conf")) as Kubeconfig;
        const decode = (base64 = ""): Buffer => Buffer.from(base64, "base64");
        const agent = new Agent({
            keepAlive,
            servername,
            ca: decode(clusters[0].cluster["certificate-authority-data"]),
            cert: decode(users[0].user["client-certificate-data"]),
            key: decode(users[0].user["client-key-data"]),
        });
        return new ApiWriter(agent, servers, pauseMs, timeoutMs, { user, paddingBytes });
    }

    get stats(): WriteStats {
        const { writes, failures, refusedByAll, longestGap } = this;
        return { writes, failures, refusedByAll, longestGap };
    }

    async stop(): Promise<void> {
        this.stopped = true;
        await this.running;
        this.agent.destroy();
    }

    private async run(): Promise<void> {
        let lastSuccess = performance.now();
        let consecutiveFailures = 0;
        const recordGap = (): void => {
            const now = performance.now();
            this.longestGap = Math.max(this.longestGap, (now - lastSuccess) / 1000);
            lastSuccess = now;
        };
        while (!this.stopped) {
            if (await this.write()) {
                this.writes += 1;
                consecutiveFailures = 0;
                recordGap();
            } else {
                this.failures += 1;
                consecutiveFailures += 1;
                if (consecutiveFailures % this.servers().length === 0) this.refusedByAll += 1;
            }
            await sleep(this.pauseMs);
        }
        recordGap();
    }

    private async write(): Promise<boolean> {
        const servers = this.servers();
        // Each failure moves on to the next server.
        const server = servers[this.failures % servers.length];
        if (server === undefined) return false;
        const patch = { data: { count: String(performance.now()).padEnd(this.options.paddingBytes) } };
        const status = await this.send(server, "PATCH", `${CONFIG_MAPS_PATH}/${CONFIG_MAP_NAME}`, patch);
        if (status !== 404) return status === 200;
        return (await this.send(server, "POST", CONFIG_MAPS_PATH, { metadata: { name: CONFIG_MAP_NAME } })) === 201;
    }

    /** Returns the HTTP status, or undefined if there was no complete response. */
    private send({ address }: Machine, method: string, path: string, body: object): Promise<number | undefined> {
        const headers = {
            "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
            ...(this.options.user !== "" && { "impersonate-user": this.options.user }),
        };
        const options = { host: address, port: 6443, path, method, headers, agent: this.agent };
        return new Promise((resolve) => {
            const outgoing = request({ ...options, signal: AbortSignal.timeout(this.timeoutMs) }, (response) => {
                if ((response.statusCode ?? 0) > 404)
                    this.errors.push(`${new Date().toISOString()} HTTP ${String(response.statusCode)}`);
                response.resume();
                response.once("close", () => resolve(response.complete ? response.statusCode : undefined));
            });
            outgoing.once("error", ({ message }) => {
                this.errors.push(`${new Date().toISOString()} ${message}`);
                resolve(undefined);
            });
            outgoing.end(JSON.stringify(body));
        });
    }
}
