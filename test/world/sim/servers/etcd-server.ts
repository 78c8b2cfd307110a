/** Serves etcd's gRPC API for simulated controllers, over TLS or in memory. */
import { connect } from "node:net";
import { dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";
import { loadSync, type PackageDefinition, type ServiceDefinition } from "@grpc/proto-loader";
import { root } from "../../support/root";
import type { SimCluster } from "../k0s/cluster";
import { ControllerDaemon } from "../k0s/controller";
import { EtcdError, GRPC } from "../model/etcd";
import type { SimHost } from "../model/host";
import type { SimWorld } from "../model/world";
import { ETCD_SERVICES, type Message, type MethodHandler } from "./etcd-services";
import { type Call, type Result, serveCalls } from "./in-memory/etcd";
import { peek } from "./peek";

/** The first byte of a TLS connection. Any other byte indicates the in-memory transport (in-memory/etcd.ts). */
const TLS_HANDSHAKE = 0x16;
const LEADER_CHANGED = { code: GRPC.unavailable, details: "etcdserver: leader changed" };
const PROTO_PATH = join(root, "node_modules", "etcd3", "proto", "rpc.proto");

/** Runs one gRPC server on loopback for each k0s process that a client contacts over TLS. Clients need a certificate. */
export class EtcdServers {
    private readonly ports = new WeakMap<ControllerDaemon, Promise<number>>();
    private readonly servers: Server[] = [];

    constructor(private readonly world: () => SimWorld) {}

    accept(host: SimHost, stream: Duplex): void {
        const { daemon } = host.units;
        stream.on("error", () => undefined);
        if (!(daemon instanceof ControllerDaemon) || daemon.cluster === undefined) return void stream.destroy();
        const { cluster } = daemon;
        const identity = { ...cluster.pki.etcdServer, ca: cluster.pki.etcdCa };
        peek(stream, ([firstByte]) => {
            if (firstByte !== TLS_HANDSHAKE)
                return serveCalls(stream, identity, (call) => this.callInMemory(daemon, call));
            const port = this.ports.get(daemon) ?? this.startServer(daemon, cluster);
            this.ports.set(daemon, port);
            void port.then((boundPort) => relay(stream, boundPort));
        });
    }

    close(): void {
        for (const server of this.servers) server.forceShutdown();
    }

    /** Resolves to the new server's port. */
    private startServer(daemon: ControllerDaemon, { pki }: SimCluster): Promise<number> {
        const server = new Server();
        this.servers.push(server);
        for (const [service, handlers] of Object.entries(ETCD_SERVICES)) {
            const methods = Object.entries(handlers).map(
                ([name, handler]) => [name, this.grpcMethod(daemon, handler)] as const,
            );
            server.addService(serviceDefinition(service), Object.fromEntries(methods));
        }
        const keyPair = { cert_chain: Buffer.from(pki.etcdServer.cert), private_key: Buffer.from(pki.etcdServer.key) };
        const requiresClientCertificate = true;
        const credentials = ServerCredentials.createSsl(Buffer.from(pki.etcdCa), [keyPair], requiresClientCertificate);
        return new Promise((resolve, reject) => {
            server.bindAsync("127.0.0.1:0", credentials, (error, port) => (error ? reject(error) : resolve(port)));
        });
    }

    private grpcMethod(daemon: ControllerDaemon, handler: MethodHandler): handleUnaryCall<Message, Message> {
        return ({ request }, respond) => {
            dispatch(daemon, handler, request).then(
                (response) => respond(null, response),
                (error: unknown) => respond(this.grpcStatusOf(error as Error)),
            );
        };
    }

    /** Messages still pass through protobuf, which adds defaults and converts numbers and enums. */
    private async callInMemory(daemon: ControllerDaemon, { service, method, request }: Call): Promise<Result> {
        const codec = Object.values(serviceDefinition(service)).find(({ originalName }) => originalName === method);
        const handler = ETCD_SERVICES[service]?.[method];
        if (codec === undefined || handler === undefined) return { code: GRPC.unimplemented, details: method };
        const failure = this.world().requests.failureOf({ type: "etcd", host: daemon.host.name, what: method });
        if (failure !== undefined && failure !== "lost") return LEADER_CHANGED;
        try {
            const decodedRequest = codec.requestDeserialize(codec.requestSerialize(request)) as Message;
            const response = await dispatch(daemon, handler, decodedRequest);
            if (failure === "lost") return LEADER_CHANGED;
            return { response: codec.responseDeserialize(codec.responseSerialize(response)) };
        } catch (error) {
            return this.grpcStatusOf(error as Error);
        }
    }

    /** Any error other than an `EtcdError` is a bug in the simulation, and is logged as an invariant violation. */
    private grpcStatusOf(error: Error): { code: number; details: string } {
        if (error instanceof EtcdError) return { code: error.code, details: error.message };
        this.world().events.add("problem", `the simulated etcd failed: ${error.stack}`);
        return { code: GRPC.unknown, details: error.message };
    }
}

/** Runs a request. A hung etcd accepts the request but never responds. */
async function dispatch(daemon: ControllerDaemon, handler: MethodHandler, request: Message): Promise<Message> {
    if (daemon.host.etcdHung) await new Promise(() => undefined);
    const { cluster, member } = daemon;
    if (!daemon.isEtcdRunning || cluster === undefined || member === undefined)
        throw new EtcdError(GRPC.unavailable, "server stopped");
    return handler({ daemon, cluster, etcd: cluster.etcd, member }, request);
}

/** Connects the stream to a loopback port, because a gRPC server only accepts connections on its own socket. */
function relay(stream: Duplex, port: number): void {
    const socket = connect(port, "127.0.0.1").setNoDelay(true);
    socket.on("error", () => stream.destroy());
    socket.on("close", () => stream.destroy());
    stream.on("close", () => socket.destroy());
    stream.pipe(socket).pipe(stream);
}

let protoDefinitions: PackageDefinition | undefined;

function serviceDefinition(service: string): ServiceDefinition {
    const options = { keepCase: true, longs: String, enums: String, defaults: true };
    protoDefinitions ??= loadSync(PROTO_PATH, { ...options, includeDirs: [dirname(PROTO_PATH)] });
    return protoDefinitions[`etcdserverpb.${service}`] as ServiceDefinition;
}
