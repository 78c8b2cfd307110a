import { Agent, type IncomingMessage, request as startRequest, type RequestOptions } from "node:http";
import type { Duplex, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { connect as connectTls } from "node:tls";
import { createGunzip } from "node:zlib";
import { withPort } from "../../model/addresses";
import { adviceOnDates } from "../../basics/certificate-dates";
import { Deadline } from "../../basics/deadline";
import { defined } from "../../basics/defined";
import { ConnectionError, messageOf, MkeError } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import type { HostView } from "../host";
import type { KubeCredentials } from "./credentials";
import type { Server } from "./own-server";
import { contextOf } from "./tls-context";

/** In every k0s API server's certificate, whatever address it is asked at; asking for an address would need SNI by IP. */
const SERVER_NAME = "localhost";
/**
 * Calls at a time: each takes a channel of an SSH connection. One client serves all that work through a controller, and none of
 * them may keep the others from renewing their locks.
 */
const MAX_CALLS = 16;
/** Idle connections are given back soon. */
const IDLE_TIMEOUT = 5000;

export interface HttpRequest {
    readonly method: string;
    /** With its query. */
    readonly path: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: string | undefined;
}

export interface HttpResponse {
    readonly status: number;
    readonly contentType: string;
    readonly text: string;
}

/** A way to one API server. */
export interface Transport {
    /** Of the host that the server is asked from, for errors. */
    readonly address: string;
    /** `https://<name>:<port>`: the name is that in the server's certificate. */
    readonly url: string;
    /** Answers whatever the server says. */
    send(request: HttpRequest): Promise<HttpResponse>;
}

/** What the server's clock said, and when that was heard. */
interface Heard {
    /** Milliseconds since 1970. */
    readonly date: number;
    readonly at: number;
}

/**
 * HTTPS to one API server, over streams that a host opens. It answers whatever the server says; only a server that cannot
 * be talked to is an error. client-node's own way would lose the cause of a connection that failed.
 */
export class KubeTransport implements Transport {
    private readonly agent: TunnelAgent;
    /** The agent's own limit does not count connections being dialled. */
    private readonly slots = new Queue(MAX_CALLS);
    private heard: Heard | undefined;
    private closed = false;

    constructor(
        private readonly via: HostView,
        private readonly server: Server,
        credentials: KubeCredentials,
        /** Milliseconds for one call, dialling included. */
        private readonly timeout: number,
    ) {
        this.agent = new TunnelAgent(via, server, credentials, timeout);
    }

    get address(): string {
        return this.via.address;
    }

    get url(): string {
        return `https://${SERVER_NAME}:${this.server.port}`;
    }

    send(request: HttpRequest): Promise<HttpResponse> {
        return this.slots.run(() => this.sendNow(request));
    }

    /** The server's clock: the `Date` of its last answer, and what passed since; undefined where none named it. */
    get now(): number | undefined {
        return this.heard && this.heard.date + (performance.now() - this.heard.at);
    }

    close(): void {
        this.closed = true;
        this.agent.destroy();
    }

    private async sendNow(request: HttpRequest): Promise<HttpResponse> {
        const abort = new AbortController();
        const late = (): void => abort.abort(new Error(`no response within ${this.timeout / 1000} s`));
        const timer = setTimeout(late, this.timeout);
        try {
            return await this.exchange(request, abort.signal);
        } catch (error) {
            throw this.describe(request, abort.signal.aborted ? abort.signal.reason : error);
        } finally {
            clearTimeout(timer);
        }
    }

    private exchange(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
        const { method, path, headers, body } = request;
        const content = body === undefined ? undefined : Buffer.from(body);
        const options: RequestOptions = {
            ...{ agent: this.agent, host: SERVER_NAME, port: this.server.port, method, path, signal },
            // Node itself leaves it out for a DELETE, and the server then passes over its preconditions.
            headers: {
                ...headers,
                // Lists of big objects (from 128 KiB) come in a tenth of their size, all of which is decrypted twice here.
                "accept-encoding": "gzip",
                ...(content && { "content-length": content.length }),
            },
        };
        return new Promise((resolve, reject) => {
            const sent = startRequest(options, (response) => {
                this.hear(response.headers.date);
                const { statusCode: status = 0, headers } = response;
                const answer = { status, contentType: headers["content-type"] ?? "" };
                text(unpacked(response)).then((content) => resolve({ ...answer, text: content }), reject);
            });
            sent.on("error", (error) => {
                // A connection that was kept may have ended before the question came there. What changes something is not sent twice.
                const isStale = method === "GET" && sent.reusedSocket && !signal.aborted;
                if (isStale && !this.closed && !this.via.isLost) this.exchange(request, signal).then(resolve, reject);
                else reject(error);
            });
            sent.end(content);
        });
    }

    private hear(date: string | undefined): void {
        const named = Date.parse(date ?? "");
        if (!Number.isNaN(named)) this.heard = { date: named, at: performance.now() };
    }

    private describe({ method, path }: HttpRequest, cause: unknown): MkeError {
        if (cause instanceof MkeError) return cause;
        const reason = messageOf(cause);
        return new ConnectionError({
            stage: "calling the Kubernetes API",
            host: this.via.address,
            what: `${method} ${path.split("?")[0]} at ${withPort(this.server)}: ${reason}`,
            advice: adviceOnDates(reason),
            cause,
        });
    }
}

function unpacked(response: IncomingMessage): Readable {
    if (response.headers["content-encoding"] !== "gzip") return response;
    const content = createGunzip();
    // An answer that ends early ends what is read of it.
    pipeline(response, content).catch((error: unknown) => content.destroy(error as Error));
    return content;
}

type Created = (error: Error | null, stream: Duplex) => void;

class TunnelAgent extends Agent {
    /** Of the last connection: the next one needs no certificates, which take most of the time. */
    private session: Buffer | undefined;

    constructor(
        private readonly via: HostView,
        private readonly server: Server,
        private readonly credentials: KubeCredentials,
        private readonly dialTimeout: number,
    ) {
        super({ keepAlive: true, timeout: IDLE_TIMEOUT });
    }

    /** Node takes a stream through the callback when nothing is returned. */
    override createConnection(_options: unknown, created?: Created): undefined {
        this.dial().then(
            (stream) => created?.(null, stream),
            (error: unknown) => (created as ((error: unknown) => void) | undefined)?.(error),
        );
        return undefined;
    }

    private async dial(): Promise<Duplex> {
        const tunnel = await this.via.connect(this.server.host, this.server.port, Deadline.after(this.dialTimeout));
        const secureContext = contextOf(this.credentials);
        const { session } = this;
        const socket = connectTls({ socket: tunnel, secureContext, servername: SERVER_NAME, ...defined({ session }) });
        socket.on("session", (latest) => (this.session = latest));
        // Between two requests nobody listens, and an error that nobody hears would end this process.
        socket.on("error", () => undefined);
        socket.once("close", () => tunnel.destroy());
        tunnel.once("close", () => socket.destroy());
        tunnel.once("error", (error) => socket.destroy(error));
        return socket;
    }
}
