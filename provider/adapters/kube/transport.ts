import { Agent, type IncomingMessage, request as startRequest, type RequestOptions } from "node:http";
import type { Duplex, Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { StringDecoder } from "node:string_decoder";
import { connect as connectTls } from "node:tls";
import { createGunzip } from "node:zlib";
import { formatHostPort, type HostPort } from "../../model/addresses";
import { certificateValidityAdvice } from "../../basics/certificate-dates";
import { Deadline } from "../../basics/deadline";
import { omitUndefined } from "../../basics/omit-undefined";
import { ConnectionError, messageOf, MkeError } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import type { HostView } from "../host";
import type { KubeCredentials } from "./credentials";
import { getSecureContext } from "./tls-context";

/**
 * Every k0s API server's certificate has this name. The server's IP address cannot be used, because SNI forbids
 * addresses.
 */
const SERVER_NAME = "localhost";
/**
 * The limit on concurrent requests, each of which uses an SSH channel. All operations through a controller share one
 * client, so the limit must be high enough that one operation cannot keep the others from renewing their locks.
 */
const MAX_CONCURRENT_REQUESTS = 16;
const IDLE_TIMEOUT_MS = 5000;
const OK = 200;
/**
 * Writes to these objects commonly pass admission webhooks. The API server waits up to 30 s for a webhook that does not
 * respond, and may admit the request afterwards. Such a request therefore gets a multiple of the usual timeout, and may
 * occupy only some of the connections, so that lock renewals are not delayed.
 */
const ADMITTED_WRITES = {
    path: /^\/api\/v1\/(nodes|namespaces\/[^/]+\/(pods|persistentvolumeclaims))\b/,
    timeoutFactor: 4,
    concurrency: 12,
};

export interface HttpRequest {
    readonly method: string;
    /** Includes the query string. */
    readonly path: string;
    readonly headers?: Readonly<Record<string, string>>;
    readonly body?: string | undefined;
    /** For a watch: receives the body of a successful response, whose `text` is then empty. */
    readonly onLine?: LineHandler;
}

/** Returns true if it needs no further line, which closes the connection. */
export type LineHandler = (line: string) => boolean;

export interface HttpResponse {
    readonly status: number;
    readonly contentType: string;
    readonly text: string;
}

/** Sends requests to one API server. */
export interface Transport {
    /** The SSH host's address, for error messages. */
    readonly address: string;
    /** `https://<name>:<port>`: uses the name in the server's certificate, not its real address. */
    readonly url: string;
    /** See `KubeOptions`. */
    readonly waitsForRecovery?: boolean;
    /** Returns the response, whatever its status. */
    send(request: HttpRequest): Promise<HttpResponse>;
}

/** A response's `Date` header, and the value of `performance.now()` when it arrived. */
interface ClockSample {
    /** Milliseconds since 1970. */
    readonly date: number;
    readonly receivedAt: number;
}

/**
 * HTTPS to one API server through SSH forwards. It throws only if no response arrives. client-node's own HTTP client is
 * not used, because it discards the cause of a connection failure.
 */
export class KubeTransport implements Transport {
    private readonly agent: TunnelAgent;
    /** Limits concurrency here, because the agent's `maxSockets` does not count connections that are still opening. */
    private readonly requestQueue = new Queue(MAX_CONCURRENT_REQUESTS);
    private readonly admittedWriteQueue = new Queue(ADMITTED_WRITES.concurrency);
    private clockSample: ClockSample | undefined;
    private closed = false;

    constructor(
        private readonly sshHost: HostView,
        private readonly server: HostPort,
        credentials: KubeCredentials,
        /** Milliseconds for one call, dialling included. */
        private readonly timeout: number,
        readonly waitsForRecovery = false,
    ) {
        this.agent = new TunnelAgent(sshHost, server, credentials, timeout);
    }

    get address(): string {
        return this.sshHost.address;
    }

    get url(): string {
        return `https://${SERVER_NAME}:${this.server.port}`;
    }

    send(request: HttpRequest): Promise<HttpResponse> {
        const enqueue = (timeout: number): Promise<HttpResponse> =>
            this.requestQueue.run(() => this.sendWithTimeout(request, timeout));
        if (request.method === "GET" || !ADMITTED_WRITES.path.test(request.path)) return enqueue(this.timeout);
        return this.admittedWriteQueue.run(() => enqueue(this.timeout * ADMITTED_WRITES.timeoutFactor));
    }

    /**
     * The server's time: its latest `Date` header plus the time elapsed since. Undefined before the first such header.
     */
    get now(): number | undefined {
        return this.clockSample && this.clockSample.date + (performance.now() - this.clockSample.receivedAt);
    }

    close(): void {
        this.closed = true;
        this.agent.destroy();
    }

    private async sendWithTimeout(request: HttpRequest, timeout: number): Promise<HttpResponse> {
        const abort = new AbortController();
        const onTimeout = (): void => abort.abort(new Error(`no response within ${timeout / 1000} s`));
        using _timer = setTimeout(onTimeout, timeout);
        try {
            return await this.exchange(request, abort.signal);
        } catch (error) {
            throw this.toError(request, abort.signal.aborted ? abort.signal.reason : error);
        }
    }

    private exchange(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
        const { method, path, headers, body, onLine } = request;
        const content = body === undefined ? undefined : Buffer.from(body);
        const options: RequestOptions = {
            ...{ agent: this.agent, host: SERVER_NAME, port: this.server.port, method, path, signal },
            // Node.js omits Content-Length for a DELETE, and the server then ignores the preconditions in the body.
            headers: {
                ...headers,
                // Compression saves CPU time, because every byte is decrypted twice (SSH and TLS). The server shrinks
                // responses of 128 KiB or more to a tenth of their size.
                "accept-encoding": "gzip",
                ...(content && { "content-length": content.length }),
            },
        };
        return new Promise((resolve, reject) => {
            const clientRequest = startRequest(options, (response) => {
                this.sampleClock(response.headers.date);
                const { statusCode: status = 0, headers } = response;
                const head = { status, contentType: headers["content-type"] ?? "" };
                const stream = decompressBody(response);
                const reading = onLine && status === OK ? readLines(stream, onLine).then(() => "") : text(stream);
                reading.then((content) => resolve({ ...head, text: content }), reject);
            });
            clientRequest.on("error", (error) => {
                // The server may have closed a keep-alive connection before the request arrived. Only reads are resent.
                const isStale = method === "GET" && clientRequest.reusedSocket && !signal.aborted;
                if (isStale && !this.closed && !this.sshHost.isDisconnected)
                    this.exchange(request, signal).then(resolve, reject);
                else reject(error);
            });
            clientRequest.end(content);
        });
    }

    private sampleClock(date: string | undefined): void {
        const parsed = Date.parse(date ?? "");
        if (!Number.isNaN(parsed)) this.clockSample = { date: parsed, receivedAt: performance.now() };
    }

    private toError({ method, path }: HttpRequest, cause: unknown): MkeError {
        if (cause instanceof MkeError) return cause;
        const reason = messageOf(cause);
        const advice = certificateValidityAdvice(reason);
        return new ConnectionError({
            stage: "calling the Kubernetes API",
            host: this.sshHost.address,
            what: `${method} ${path.split("?")[0]} at ${formatHostPort(this.server)}: ${reason}`,
            advice,
            ...(advice !== undefined && { isTransient: false }),
            cause,
        });
    }
}

function decompressBody(response: IncomingMessage): Readable {
    if (response.headers["content-encoding"] !== "gzip") return response;
    const content = createGunzip();
    // A truncated response must fail the reader too.
    pipeline(response, content).catch((error: unknown) => content.destroy(error as Error));
    return content;
}

/** Drops an incomplete last line. Leaving the loop destroys the stream. */
async function readLines(stream: AsyncIterable<Buffer | string>, onLine: LineHandler): Promise<void> {
    const decoder = new StringDecoder();
    let incompleteLine = "";
    for await (const chunk of stream) {
        const lines = (incompleteLine + decoder.write(chunk)).split("\n");
        incompleteLine = lines.pop() ?? "";
        if (lines.some((line) => onLine(line))) return;
    }
}

type ConnectionCallback = (error: Error | null, stream: Duplex) => void;

class TunnelAgent extends Agent {
    /** The latest TLS session. Resuming it skips the certificate exchange, which dominates the handshake. */
    private session: Buffer | undefined;

    constructor(
        private readonly sshHost: HostView,
        private readonly server: HostPort,
        private readonly credentials: KubeCredentials,
        private readonly dialTimeout: number,
    ) {
        super({ keepAlive: true, timeout: IDLE_TIMEOUT_MS });
    }

    /** If this returns nothing, Node.js waits for the stream to be passed to the callback. */
    override createConnection(_options: unknown, callback?: ConnectionCallback): undefined {
        this.dial().then(
            (stream) => callback?.(null, stream),
            (error: unknown) => (callback as ((error: unknown) => void) | undefined)?.(error),
        );
        return undefined;
    }

    private async dial(): Promise<Duplex> {
        const tunnel = await this.sshHost.connect(this.server.host, this.server.port, Deadline.after(this.dialTimeout));
        const secureContext = getSecureContext(this.credentials);
        const { session } = this;
        const socket = connectTls({
            socket: tunnel,
            secureContext,
            servername: SERVER_NAME,
            ...omitUndefined({ session }),
        });
        socket.on("session", (latest) => (this.session = latest));
        // An idle socket has no error listener, and an unhandled error would crash the process.
        socket.on("error", () => undefined);
        socket.once("close", () => tunnel.destroy());
        tunnel.once("close", () => socket.destroy());
        tunnel.once("error", (error) => socket.destroy(error));
        return socket;
    }
}
