/**
 * The in-memory etcd transport: each call is one line of text, without gRPC or TLS. Calls still pass through the local
 * port that the provider forwards over SSH.
 */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import type { Duplex } from "node:stream";
import { deserialize, serialize } from "node:v8";
import { type CallOptions, status } from "@grpc/grpc-js";
import { castGrpcError, ClientClosedError, type IOptions, isRecoverableError } from "etcd3";
import { type Identity, trustEachOther } from "./certificates";

export interface Call {
    readonly service: string;
    readonly method: string;
    readonly request: object;
}

export type Result = { readonly response: object } | { readonly code: number; readonly details: string };

/** The ID pairs a result with its call. */
type WithId<T> = T & { readonly id: number };

/** The parts of etcd3's `ConnectionPool` that the methods below use. */
interface Pool {
    readonly options: { readonly hosts: string; readonly credentials: Required<NonNullable<IOptions["credentials"]>> };
    readonly callOptionsFactory: () => CallOptions;
}

const connections = new WeakMap<Pool, Connection | "closed">();

/** Replaces methods of etcd3's `ConnectionPool`, which also reconnects after a recoverable error. */
export const POOL_METHODS = {
    async exec(this: Pool, service: string, method: string, request: object, options?: CallOptions): Promise<object> {
        const existing = connections.get(this);
        if (existing === "closed") throw new ClientClosedError(service);
        const connection = existing?.isRetired === false ? existing : new Connection(this.options);
        connections.set(this, connection);
        const { deadline } = { ...this.callOptionsFactory(), ...options };
        const result = await connection.call({ service, method, request }, Number(deadline) - Date.now());
        if ("response" in result) return result.response;
        const message = `${result.code} ${status[result.code]}: ${result.details}`;
        const error = castGrpcError(Object.assign(new Error(message), result));
        if (isRecoverableError(error)) connection.retire();
        throw error;
    },

    close(this: Pool): void {
        const existing = connections.get(this);
        if (existing !== "closed") existing?.retire();
        connections.set(this, "closed");
    },
};

class Connection {
    /** A retired connection accepts no new calls. */
    isRetired = false;
    private readonly socket: Socket;
    private readonly pending = new Map<number, (result: Result) => void>();
    private lastCallId = 0;

    constructor({ hosts, credentials: { rootCertificate, certChain, privateKey } }: Pool["options"]) {
        this.socket = connect(Number(new URL(hosts).port), "127.0.0.1").setNoDelay(true);
        this.socket.on("error", () => undefined);
        this.socket.once("close", () => {
            this.isRetired = true;
            for (const finish of this.pending.values())
                finish({ code: status.UNAVAILABLE, details: "Connection dropped" });
        });
        writeMessage(this.socket, { ca: String(rootCertificate), cert: String(certChain), key: String(privateKey) });
        readMessages(this.socket, (result: WithId<Result>) => this.pending.get(result.id)?.(result));
    }

    call(call: Call, timeoutMs: number): Promise<Result> {
        const id = ++this.lastCallId;
        return new Promise((resolve) => {
            const finish = (result: Result): void => {
                clearTimeout(timer);
                this.pending.delete(id);
                if (this.isRetired) this.retire();
                resolve(result);
            };
            const timedOut = { code: status.DEADLINE_EXCEEDED, details: "Deadline exceeded" };
            const timer = setTimeout(finish, timeoutMs, timedOut);
            this.pending.set(id, finish);
            writeMessage(this.socket, { id, ...call });
        });
    }

    /** Closes the connection after the pending calls have finished. */
    retire(): void {
        this.isRetired = true;
        if (this.pending.size === 0) this.socket.destroy();
    }
}

/** Serves etcd calls on a stream. The first message must be the client's identity. */
export function serveCalls(stream: Duplex, server: Identity, handle: (call: Call) => Promise<Result>): void {
    let isTrusted = false;
    readMessages(stream, (message: Identity | WithId<Call>) => {
        if (!("id" in message)) isTrusted = trustEachOther(message, server);
        else if (!isTrusted) stream.destroy();
        else void handle(message).then((result) => writeMessage(stream, { id: message.id, ...result }));
    });
}

function writeMessage(stream: Duplex, message: object): void {
    if (stream.writable) stream.write(`${serialize(message).toString("base64")}\n`);
}

function readMessages(input: Duplex, receive: (message: never) => void): void {
    const lines = createInterface({ input }).on("error", () => undefined);
    lines.on("line", (line) => {
        let message: unknown;
        try {
            message = deserialize(Buffer.from(line, "base64"));
        } catch {
            // A dropped connection has truncated the line, or the line belongs to another protocol.
            return void input.destroy();
        }
        receive(message as never);
    });
}
