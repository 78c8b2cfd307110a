/** Serves etcd's gRPC API for simulated controllers, over TLS or in memory. */
import { join } from "node:path";
import type { Duplex } from "node:stream";
import { loadPackageDefinition, Server, ServerCredentials, type handleUnaryCall } from "@grpc/grpc-js";
import { loadSync, type ServiceDefinition } from "@grpc/proto-loader";
import { connect } from "node:net";
import { root } from "../../support/root";
import { ControllerDaemon } from "../k0s/controller";
import type { SimCluster } from "../k0s/cluster";
import { EtcdError, type EtcdMember, GRPC, peerUrl } from "../model/etcd";
import type { SimHost } from "../model/host";
import type { SimWorld } from "../model/world";
import { embeddedEtcdVersion } from "../k0s/releases";
import { type Call, type Result, serveCalls } from "./in-memory/etcd";
import { peek } from "./peek";

type Message = Readonly<Record<string, unknown>>;
type Handler = (context: RequestContext, request: Message) => Promise<Message>;

/** The member that received a request, with its host and cluster. */
interface RequestContext {
    readonly host: SimHost;
    readonly daemon: ControllerDaemon;
    readonly cluster: SimCluster;
    readonly member: EtcdMember;
}

/** The first byte of a TLS connection. Any other byte indicates the in-memory transport (in-memory/etcd.ts). */
const TLS_HANDSHAKE = 0x16;
const PROTO = join(root, "node_modules", "etcd3", "proto", "rpc.proto");
const SHUT_DOWN = new EtcdError(GRPC.unavailable, "server stopped");

/**
 * Runs one server per controller, with the Cluster and Maintenance services and part of the KV service. Clients need a
 * certificate.
 */
export class EtcdServers {
    private readonly servers = new Map<
        SimHost,
        { readonly daemon: ControllerDaemon; readonly port: Promise<number> }
    >();
    private readonly running: Server[] = [];

    constructor(private readonly world: () => SimWorld) {}

    accept(host: SimHost, stream: Duplex): void {
        const { daemon } = host.units;
        stream.on("error", () => undefined);
        if (!(daemon instanceof ControllerDaemon) || daemon.cluster === undefined) return void stream.destroy();
        const { cluster } = daemon;
        const identity = { ...cluster.pki.etcdServer, ca: cluster.pki.etcdCa };
        peek(stream, ([first]) => {
            if (first === TLS_HANDSHAKE) void this.portOf(host, daemon, cluster).then((port) => relay(stream, port));
            else serveCalls(stream, identity, (call) => this.dispatchInMemory(host, daemon, call));
        });
    }

    close(): void {
        for (const server of this.running) server.forceShutdown();
        this.servers.clear();
    }

    private portOf(host: SimHost, daemon: ControllerDaemon, cluster: SimCluster): Promise<number> {
        const existing = this.servers.get(host);
        if (existing?.daemon === daemon) return existing.port;
        const server = new Server();
        this.running.push(server);
        const services = loadPackageDefinition(definition()) as unknown as EtcdServices;
        for (const [name, handlers] of Object.entries(SERVICES)) {
            const { service } = services.etcdserverpb[name as "Cluster" | "Maintenance" | "KV"];
            server.addService(service, this.implementation(host, daemon, handlers));
        }
        const { cert, key } = cluster.pki.etcdServer;
        const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
        const credentials = ServerCredentials.createSsl(Buffer.from(cluster.pki.etcdCa), [pair], true);
        const port = new Promise<number>((resolve, reject) => {
            server.bindAsync("127.0.0.1:0", credentials, (error, bound) => (error ? reject(error) : resolve(bound)));
        });
        this.servers.set(host, { daemon, port });
        return port;
    }

    private implementation(
        host: SimHost,
        daemon: ControllerDaemon,
        handlers: Readonly<Record<string, Handler>>,
    ): Record<string, handleUnaryCall<Message, Message>> {
        const unary =
            (handle: Handler): handleUnaryCall<Message, Message> =>
            (call, done) => {
                this.dispatch(host, daemon, handle, call.request).then(
                    (response) => done(null, response),
                    (error: unknown) =>
                        done(error instanceof EtcdError ? grpcError(error) : this.reportBug(error as Error)),
                );
            };
        return Object.fromEntries(Object.entries(handlers).map(([name, handle]) => [name, unary(handle)]));
    }

    /** Messages still pass through protobuf, which adds defaults and converts numbers and enums. */
    private async dispatchInMemory(
        host: SimHost,
        daemon: ControllerDaemon,
        { service, method, request }: Call,
    ): Promise<Result> {
        const methods = Object.values(definition()[`etcdserverpb.${service}`] as ServiceDefinition);
        const [codec, handle] = [
            methods.find(({ originalName }) => originalName === method),
            SERVICES[service]?.[method],
        ];
        if (codec === undefined || handle === undefined) return { code: GRPC.unimplemented, details: method };
        try {
            const decoded = codec.requestDeserialize(codec.requestSerialize(request)) as Message;
            const response = await this.dispatch(host, daemon, handle, decoded);
            return { response: codec.responseDeserialize(codec.responseSerialize(response)) };
        } catch (error) {
            if (error instanceof EtcdError) return { code: error.code, details: error.message };
            return { code: GRPC.unknown, details: this.reportBug(error as Error).message };
        }
    }

    /** Runs a request. A hung etcd accepts the request but never responds. */
    private async dispatch(
        host: SimHost,
        daemon: ControllerDaemon,
        handle: Handler,
        request: Message,
    ): Promise<Message> {
        if (host.etcdHung) await new Promise(() => undefined);
        const { cluster, member } = daemon;
        if (!daemon.isEtcdRunning || cluster === undefined || member === undefined) throw SHUT_DOWN;
        return handle({ host, daemon, cluster, member }, request);
    }

    private reportBug(error: Error): Error {
        this.world().events.add("problem", `the simulated etcd failed: ${error.stack}`);
        return error;
    }
}

function relay(stream: Duplex, port: number): void {
    const socket = connect(port, "127.0.0.1").setNoDelay(true);
    socket.on("error", () => stream.destroy());
    socket.on("close", () => stream.destroy());
    stream.on("close", () => socket.destroy());
    stream.pipe(socket).pipe(stream);
}

interface EtcdServices {
    readonly etcdserverpb: Readonly<Record<"Cluster" | "Maintenance" | "KV", { readonly service: never }>>;
}

const CLUSTER: Readonly<Record<string, Handler>> = {
    memberList: async (context, { linearizable }) => {
        if (linearizable === true) await requireCommit(context);
        return { header: header(context), members: context.cluster.etcd.members.map(memberMessage) };
    },
    memberAdd: (context, { peerURLs, isLearner }) =>
        commitWrite(context, `MemberAdd ${String(peerURLs)}`, () => {
            const address = new URL((peerURLs as string[])[0] ?? "").hostname;
            const member = context.cluster.etcd.add(address, isLearner === true);
            return { member: memberMessage(member), members: context.cluster.etcd.members.map(memberMessage) };
        }),
    memberRemove: (context, { ID }) =>
        commitWrite(context, `MemberRemove ${BigInt(ID as string).toString(16)}`, () => {
            context.cluster.etcd.remove(BigInt(ID as string));
            return { members: context.cluster.etcd.members.map(memberMessage) };
        }),
    memberPromote: (context, { ID }) =>
        commitWrite(context, `MemberPromote ${BigInt(ID as string).toString(16)}`, () => {
            context.cluster.etcd.promote(BigInt(ID as string));
            return { members: context.cluster.etcd.members.map(memberMessage) };
        }),
};

const MAINTENANCE: Readonly<Record<string, Handler>> = {
    status: async (context) => ({
        header: header(context),
        version: context.host.options.etcd ?? embeddedEtcdVersion(context.daemon.config.version),
        leader: (context.cluster.etcd.leaderId ?? 0n).toString(),
        raftTerm: context.cluster.etcd.term,
        isLearner: context.member.learner,
        dbSize: context.cluster.etcd.dbSize,
        dbSizeInUse: context.cluster.etcd.dbSize,
    }),
    defragment: (context) => commitWrite(context, "Defragment", () => ({})),
    alarm: async (context, { action, memberID }) => {
        if (action === "Deactivate") {
            return commitWrite(context, "AlarmDeactivate", () => {
                const { etcd } = context.cluster;
                etcd.alarms = etcd.alarms.filter(({ memberId }) => memberId.toString() !== memberID);
                return {};
            });
        }
        await requireCommit(context);
        const alarms = context.cluster.etcd.alarms.map(({ memberId, alarm }) => ({
            memberID: memberId.toString(),
            // etcd3's enum spells it `Nospace`; an unknown name would be sent as `None`.
            alarm: alarm.charAt(0) + alarm.slice(1).toLowerCase(),
        }));
        return { header: header(context), alarms };
    },
    moveLeader: (context, { targetID }) =>
        commitWrite(context, `MoveLeader ${BigInt(targetID as string).toString(16)}`, () => {
            context.cluster.etcd.moveLeader(context.member.id, BigInt(targetID as string));
            return {};
        }),
};

interface Txn {
    readonly compare: readonly { readonly key: Buffer; readonly mod_revision: string }[];
    readonly success: readonly { readonly request_put: { readonly key: Buffer; readonly value: Buffer } }[];
}

/** Supports reads of single keys, and transactions that compare `mod_revision`. */
const KV: Readonly<Record<string, Handler>> = {
    range: async (context, { key }) => {
        await requireCommit(context);
        const found = context.cluster.etcdValues.get(String(key));
        const kvs = found === undefined ? [] : [{ key, value: found.value, mod_revision: String(found.revision) }];
        return { header: header(context), kvs, count: kvs.length };
    },
    compact: (context) => commitWrite(context, "Compact", () => ({})),
    txn: async (context, request) => {
        const { compare, success } = request as unknown as Txn;
        const { etcdValues, store } = context.cluster;
        return commitWrite(context, `Txn ${compare.map(({ key }) => key.toString()).join(" ")}`, () => {
            const revisionOf = (key: Buffer): number => etcdValues.get(key.toString())?.revision ?? 0;
            const succeeded = compare.every(({ key, mod_revision }) => revisionOf(key) === Number(mod_revision));
            for (const { request_put } of succeeded ? success : []) {
                const revision = Math.max(store.currentRevision, revisionOf(request_put.key)) + 1;
                etcdValues.set(request_put.key.toString(), { value: request_put.value, revision });
            }
            return { succeeded };
        });
    },
};

const SERVICES: Readonly<Record<string, Readonly<Record<string, Handler>>>> = {
    Cluster: CLUSTER,
    Maintenance: MAINTENANCE,
    KV,
};

async function requireCommit({ cluster, member }: RequestContext): Promise<void> {
    if (member.learner) throw new EtcdError(GRPC.failedPrecondition, "rpc not supported for learner");
    await cluster.etcd.waitForCommit(member.id);
}

async function commitWrite(context: RequestContext, description: string, action: () => Message): Promise<Message> {
    await requireCommit(context);
    const { world } = context.cluster;
    return world.runAtomically(() => {
        world.events.add("etcd-write", description, { host: context.host.name });
        return { ...action(), header: header(context) };
    });
}

function header({ cluster, member }: RequestContext): Message {
    return {
        cluster_id: cluster.etcd.id.toString(),
        member_id: member.id.toString(),
        revision: cluster.store.currentRevision,
        raft_term: cluster.etcd.term,
    };
}

function memberMessage({ id, name, peerAddress, learner }: EtcdMember): Message {
    return {
        ID: id.toString(),
        name,
        peerURLs: [peerUrl(peerAddress)],
        clientURLs: name === "" ? [] : ["https://127.0.0.1:2379"],
        isLearner: learner,
    };
}

function grpcError({ code, message: details }: EtcdError): Error & { code: number; details: string } {
    return Object.assign(new Error(details), { code, details });
}

let loaded: ReturnType<typeof loadSync> | undefined;

function definition(): ReturnType<typeof loadSync> {
    loaded ??= loadSync(PROTO, {
        keepCase: true,
        longs: String,
        enums: String,
        defaults: true,
        includeDirs: [join(PROTO, "..")],
    });
    return loaded;
}
