/** Passes HTTP requests from the provider to simulated services in memory, without serialising them. */
import { EventEmitter } from "node:events";
import http from "node:http";
import type { Duplex } from "node:stream";
import type { Identity } from "./certificates";
import { MemoryTls } from "./tls";

export interface HttpRequest {
    readonly method: string;
    readonly url: string;
    readonly contentType: string | undefined;
    readonly body: string;
    readonly isAuthorized: boolean;
}

export interface HttpResponse {
    readonly status: number;
    readonly headers: Readonly<Record<string, string>>;
    readonly body: string;
}

export interface HttpsService {
    readonly identity: Identity;
    /** Resolves to undefined if the server closes the connection without a response. */
    readonly respond: (request: HttpRequest) => Promise<HttpResponse | undefined>;
}

/** The request options that the provider's Kubernetes transport passes. */
interface RequestOptions {
    readonly agent: http.Agent & { readonly options: http.AgentOptions };
    readonly method: string;
    readonly path: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly signal: AbortSignal;
}

type ResponseListener = (response: object) => void;

const realRequest = http.request;
const pools = new WeakMap<http.Agent, Pool>();

/**
 * Replaces `http.request`. A request is served in memory only if it uses `TunnelAgent`, the provider's agent for
 * connections through SSH, and that agent's connections are in memory.
 */
export function startRequest(options: http.RequestOptions, ...rest: [onResponse: ResponseListener]): EventEmitter {
    const { agent } = options;
    if (!(agent instanceof http.Agent) || agent.constructor.name !== "TunnelAgent")
        return realRequest(options, ...rest);
    const pool = pools.get(agent) ?? new Pool(agent as RequestOptions["agent"]);
    pools.set(agent, pool);
    return pool.usesRealTls
        ? realRequest(options, ...rest)
        : new MemoryRequest(pool, options as RequestOptions, ...rest);
}

/** An agent's keep-alive connections. */
class Pool {
    usesRealTls = false;
    private readonly open = new Set<MemoryTls>();
    /** The idle connections, each with the timer that closes it. */
    private readonly idle = new Map<MemoryTls, NodeJS.Timeout>();

    constructor(private readonly agent: RequestOptions["agent"]) {
        const destroy = agent.destroy.bind(agent);
        agent.destroy = () => {
            destroy();
            for (const socket of this.open) socket.destroy();
        };
    }

    takeIdle(): MemoryTls | undefined {
        const socket = [...this.idle.keys()].findLast(({ destroyed }) => !destroyed);
        if (socket !== undefined) this.removeFromIdle(socket);
        return socket;
    }

    release(socket: MemoryTls): void {
        this.idle.set(socket, setTimeout(() => socket.destroy(), this.agent.options.timeout).unref());
    }

    connect(onConnect: (socket: MemoryTls | Duplex) => void, fail: (error: Error) => void): void {
        this.agent.createConnection({}, (error, socket: MemoryTls | Duplex) => {
            if (error) return fail(error);
            if (socket instanceof MemoryTls) {
                this.open.add(socket);
                socket.once("close", () => {
                    this.open.delete(socket);
                    this.removeFromIdle(socket);
                });
            } else this.usesRealTls = true;
            onConnect(socket);
        });
    }

    private removeFromIdle(socket: MemoryTls): void {
        clearTimeout(this.idle.get(socket));
        this.idle.delete(socket);
    }
}

/** Replaces the part of `http.ClientRequest` that the provider's Kubernetes transport uses. */
class MemoryRequest extends EventEmitter {
    reusedSocket = false;

    constructor(
        private readonly pool: Pool,
        private readonly options: RequestOptions,
        private readonly onResponse: ResponseListener,
    ) {
        super();
    }

    end(content?: Buffer): void {
        const idle = this.pool.takeIdle();
        this.reusedSocket = idle !== undefined;
        if (idle !== undefined) return this.exchange(idle, content);
        this.pool.connect((socket) => {
            if (socket instanceof MemoryTls) return this.exchange(socket, content);
            const options = { ...this.options, agent: undefined, createConnection: () => socket };
            realRequest(options, this.onResponse).on("error", this.fail).end(content);
        }, this.fail);
    }

    private exchange(socket: MemoryTls, content: Buffer | undefined): void {
        const { method, path: url, headers, signal } = this.options;
        const { channel, service } = socket;
        const abort = (): void => socket.destroy();
        socket.once("close", this.fail);
        if (signal.aborted) return abort();
        signal.addEventListener("abort", abort);
        const receive = ({ status: statusCode, headers, body }: HttpResponse): void => {
            if (socket.destroyed) return;
            signal.removeEventListener("abort", abort);
            this.pool.release(socket.off("close", this.fail));
            // The transport only iterates over the body, so an array serves as its stream.
            this.onResponse(Object.assign([body], { statusCode, headers }));
        };
        const contentType = headers["Content-Type"] ?? headers["content-type"];
        const serve = async (): Promise<void> => {
            if (!channel.peer.writable) return;
            const request = { method, url, contentType, body: String(content ?? ""), isAuthorized: true };
            const response = await service.respond(request);
            if (response === undefined) channel.peer.destroy();
            else channel.peer.send(() => receive(response));
        };
        channel.send(() => void serve());
    }

    private readonly fail = (error = new Error("socket hang up")): void => void this.emit("error", error);
}
