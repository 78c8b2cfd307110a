/** An HTTPS server for simulated services, which does not listen on a port. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { TLSSocket } from "node:tls";
import { gzipSync } from "node:zlib";
import { MemoryChannel } from "./in-memory/channel";
import type { HttpsService } from "./in-memory/http";
import { peek } from "./peek";

/** kube-apiserver compresses responses of at least this size if the client accepts it (`APIResponseCompression`). */
const MIN_COMPRESSED_SIZE = 128 * 1024;

/** Serves the connections that are passed to `accept`, with real TLS or in memory. */
export class HttpsServer {
    private readonly channels = new Set<MemoryChannel>();
    private server: Server | undefined;

    constructor(private readonly service: HttpsService) {}

    accept(stream: Duplex): void {
        if (!(stream instanceof MemoryChannel)) return this.acceptTls(stream);
        this.channels.add(stream.once("close", () => this.channels.delete(stream)));
        // An in-memory client calls the service directly. A client that sends bytes instead is starting a real handshake.
        stream.https = this.service;
        peek(stream, () => this.acceptTls(stream));
    }

    closeAllConnections(): void {
        this.server?.closeAllConnections();
        for (const channel of this.channels) channel.destroy();
    }

    private acceptTls(stream: Duplex): void {
        const options = { ...this.service.identity, requestCert: true, rejectUnauthorized: false };
        this.server ??= createServer(options, (request, response) => {
            this.handleRequest(request, response).catch(() => request.socket.destroy());
        }).on("tlsClientError", () => undefined);
        this.server.emit("connection", stream);
    }

    private async handleRequest(request: IncomingMessage, response: ServerResponse): Promise<void> {
        const { method = "GET", url = "/", headers, socket } = request;
        const isAuthorized = socket instanceof TLSSocket && socket.authorized;
        const contentType = headers["content-type"];
        const result = await this.service.respond({
            method,
            url,
            isAuthorized,
            contentType,
            body: await text(request),
        });
        if (result === undefined) return void socket.destroy();
        const { status, body } = result;
        const isCompressed = body.length >= MIN_COMPRESSED_SIZE && headers["accept-encoding"] === "gzip";
        response.writeHead(status, { ...result.headers, ...(isCompressed && { "content-encoding": "gzip" }) });
        response.end(isCompressed ? gzipSync(body, { level: 1 }) : body);
    }
}
