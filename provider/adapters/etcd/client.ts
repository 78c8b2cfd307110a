import type { Etcd3, IOptions } from "etcd3";
import type { Deadline } from "../../basics/deadline";
import { adviceText, ConnectionError, MkeError } from "../../basics/errors";
import { retrying } from "../../basics/retry";
import { memberIdToHex } from "../../model/cluster";
import { KUBE_SYSTEM_KEY, parseUid } from "../backup/snapshot";
import type { HostView } from "../host";
import { classifyEtcdError, isCompacted, isMemberNotFound } from "./errors";
import type { Etcd, EtcdMembers, StoredEtcdValue, EtcdWithMaintenance, EtcdWithRanges } from "./index";
import { Tunnel } from "./tunnel";

/** Where k0s's etcd listens, as seen from its host. */
export const ETCD_SERVER = { host: "127.0.0.1", port: 2379 };
const DEFAULT_TIMEOUT_MS = 10_000;
/**
 * Every k0s etcd server certificate has this name. It also has 127.0.0.1, but SNI does not allow IP addresses (Node.js
 * warns with DEP0123).
 */
const SERVER_NAME = "localhost";
/** Cannot collide with Kubernetes, which keeps all of its keys under `/registry`. */
const KEY_PREFIX = "/pulumi-mke/";
/** A value has up to 1.5 MiB. */
const PAGE_SIZE = 50;
/** Milliseconds. After a failed connection, gRPC rejects all calls for about this long. */
const RECONNECT_PAUSE = 100;

/** PEM. The key grants full access to etcd, so it stays in memory and is never logged. */
export interface EtcdCredentials {
    readonly ca: Buffer;
    readonly cert: Buffer;
    readonly key: Buffer;
}

export interface EtcdOptions {
    /** As seen from the host; default `ETCD_SERVER`. */
    readonly server?: { readonly host: string; readonly port: number };
    /** Milliseconds for one call, dialling included; default 10 000. */
    readonly timeout?: number;
    /** Reads wait for the end of an outage. Not for a member whose health is being checked. */
    readonly waitsForRecovery?: boolean;
}

/**
 * Reads the controller's etcd client certificate, and returns a client for its etcd. The client connects on first use.
 */
export async function connectEtcd(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
    options: EtcdOptions = {},
): Promise<EtcdWithRanges> {
    return openEtcd(host, await readEtcdCredentials(host, dataDir, deadline), options);
}

export async function readEtcdCredentials(
    host: HostView,
    dataDir: string,
    deadline: Deadline,
): Promise<EtcdCredentials> {
    const readPkiFile = async (name: string): Promise<Buffer> => {
        const path = `${dataDir}/pki/${name}`;
        const content = await host.readFile(path, deadline);
        if (content !== undefined) return content;
        throw new ConnectionError({
            source: "credentials",
            stage: "reading the etcd credentials",
            host: host.address,
            what: `${path} does not exist`,
            advice: adviceText([
                "Check why k0s has not written it (`journalctl -u k0scontroller` on the host), then run the " +
                    "command again.",
                "Clusters with kine or an external etcd are not supported.",
            ]),
        });
    };
    const [ca, cert, key] = await Promise.all([
        readPkiFile("etcd/ca.crt"),
        readPkiFile("apiserver-etcd-client.crt"),
        readPkiFile("apiserver-etcd-client.key"),
    ]);
    return { ca, cert, key };
}

/** Loaded lazily, because loading is slow and an offline preview does not use etcd. */
export const loadEtcd = () => import("etcd3");

export async function openEtcd(
    host: HostView,
    credentials: EtcdCredentials,
    options: EtcdOptions = {},
): Promise<EtcdWithRanges> {
    const { server = ETCD_SERVER, timeout = DEFAULT_TIMEOUT_MS, waitsForRecovery = false } = options;
    const { Etcd3 } = await loadEtcd();
    const tunnel = await Tunnel.open(host, server, timeout);
    const client = new Etcd3(clientOptions(tunnel.port, credentials, timeout));
    return new EtcdClient(host.address, client, tunnel, waitsForRecovery);
}

/** Disables the library's retries, which would also repeat writes. */
function clientOptions(port: number, { ca, cert, key }: EtcdCredentials, timeout: number): IOptions {
    return {
        hosts: `https://127.0.0.1:${port}`,
        credentials: { rootCertificate: ca, certChain: cert, privateKey: key },
        defaultCallOptions: () => ({ deadline: Date.now() + timeout }),
        faultHandling: { global: noRetries, host: () => noRetries },
        grpcOptions: {
            "grpc.ssl_target_name_override": SERVER_NAME,
            "grpc.initial_reconnect_backoff_ms": RECONNECT_PAUSE,
            "grpc.max_reconnect_backoff_ms": 1000,
            "grpc.enable_retries": 0,
            // The default of 4 MiB is less than a page of large Secrets.
            "grpc.max_receive_message_length": -1,
            // gRPC would otherwise ask the proxy in https_proxy for the loopback end of the tunnel.
            "grpc.enable_http_proxy": 0,
        },
    };
}

type Policy = NonNullable<NonNullable<IOptions["faultHandling"]>["global"]>;

/** A fault handling policy that never retries. It implements only the method that etcd3 uses. */
const noRetries = { execute: <T>(call: () => T): T => call() } as unknown as Policy;

function callOptionsFor(deadline: Deadline): { deadline: number } {
    return { deadline: Date.now() + deadline.remaining };
}

class EtcdClient implements EtcdWithRanges {
    constructor(
        private readonly address: string,
        private readonly client: Etcd3,
        private readonly tunnel: Tunnel,
        private readonly waitsForRecovery: boolean,
    ) {}

    async members({ linearizable } = { linearizable: true }): Promise<EtcdMembers> {
        const { header, members } = await this.read("listing members", () =>
            this.client.cluster.memberList({ linearizable }),
        );
        return {
            clusterId: BigInt(header.cluster_id),
            members: members.map(({ ID, name, peerURLs, isLearner }) => ({
                id: BigInt(ID),
                name,
                peerUrls: peerURLs,
                learner: isLearner,
            })),
        };
    }

    async status(): ReturnType<Etcd["status"]> {
        const { header, leader, isLearner, version, dbSize } = await this.read("status", () =>
            this.client.maintenance.status(),
        );
        const leaderId = BigInt(leader);
        return {
            memberId: BigInt(header.member_id),
            clusterId: BigInt(header.cluster_id),
            leaderId: leaderId === 0n ? undefined : leaderId,
            learner: isLearner,
            version,
            dbSize: Number(dbSize),
            revision: BigInt(header.revision),
        };
    }

    async readLocalClusterId(): Promise<string | undefined> {
        const { kvs } = await this.read(`reading ${KUBE_SYSTEM_KEY}`, () =>
            this.client.kv.range({ key: Buffer.from(KUBE_SYSTEM_KEY), serializable: true }),
        );
        return parseUid(kvs[0]?.value);
    }

    async alarms(): Promise<readonly string[]> {
        const { alarms } = await this.read("alarms", () => this.client.maintenance.alarm({ action: "Get" }));
        return alarms.map(({ alarm, memberID }) => `${alarm.toUpperCase()} on ${memberIdToHex(BigInt(memberID))}`);
    }

    async removeMember(id: bigint): Promise<"removed" | "not-found"> {
        try {
            await this.call(`removing member ${memberIdToHex(id)}`, () =>
                this.client.cluster.memberRemove({ ID: id.toString() }),
            );
            return "removed";
        } catch (error) {
            if (error instanceof MkeError && isMemberNotFound(error.details.cause)) return "not-found";
            throw error;
        }
    }

    async moveLeader(targetId: bigint): Promise<void> {
        await this.call(`moving leadership to ${memberIdToHex(targetId)}`, () =>
            this.client.maintenance.moveLeader({ targetID: targetId.toString() }),
        );
    }

    async getValue(name: string): Promise<StoredEtcdValue | undefined> {
        const { kvs } = await this.read(`reading ${KEY_PREFIX}${name}`, () =>
            this.client.get(`${KEY_PREFIX}${name}`).exec(),
        );
        const [entry] = kvs;
        return entry && { content: entry.value.toString("utf8"), revision: entry.mod_revision };
    }

    async listValues(
        directory: string,
        { bytes, limit }: { readonly bytes: number; readonly limit: number },
        deadline: Deadline,
    ): ReturnType<EtcdWithRanges["listValues"]> {
        const values: [string, Buffer][] = [];
        // "0" follows "/".
        const end = Buffer.from(`${directory.slice(0, -1)}0`);
        let start = Buffer.from(directory);
        for (;;) {
            const range = { key: start, range_end: end, limit: PAGE_SIZE };
            const { kvs, more } = await this.read(`reading ${directory}`, () =>
                this.client.kv.range(range, callOptionsFor(deadline)),
            );
            // A copy lets the rest of the response be freed.
            for (const { key, value } of kvs) values.push([key.toString(), Buffer.from(value.subarray(0, bytes))]);
            const last = kvs.at(-1);
            if (!more || last === undefined || values.length >= limit) return values;
            start = Buffer.concat([last.key, Buffer.of(0)]);
        }
    }

    async compareAndSwap(name: string, content: string, expected: StoredEtcdValue | undefined): Promise<boolean> {
        const key = `${KEY_PREFIX}${name}`;
        const { succeeded } = await this.call(`writing ${key}`, () =>
            this.client
                .if(key, "Mod", "==", expected?.revision ?? "0")
                .then(this.client.put(key).value(content))
                .commit(),
        );
        return succeeded;
    }

    async listNames(directory: string): Promise<readonly string[]> {
        const prefix = `${KEY_PREFIX}${directory}`;
        const keys = await this.read(`reading ${prefix}`, () => this.client.getAll().prefix(prefix).keys());
        return keys.map((key) => key.slice(prefix.length));
    }

    async deleteValue(name: string): Promise<void> {
        const key = `${KEY_PREFIX}${name}`;
        await this.call(`deleting ${key}`, () => this.client.delete().key(key).exec());
    }

    async usage(): ReturnType<EtcdWithMaintenance["usage"]> {
        const { header, dbSize, dbSizeInUse } = await this.read("status", () => this.client.maintenance.status());
        return { size: Number(dbSize), sizeInUse: Number(dbSizeInUse), revision: header.revision };
    }

    async compact(revision: string, deadline: Deadline): Promise<void> {
        try {
            await this.call("compacting", () =>
                this.client.kv.compact({ revision, physical: true }, callOptionsFor(deadline)),
            );
        } catch (error) {
            // "Already compacted" counts as success: etcd reports it only once the earlier compaction has finished on
            // this member.
            if (!(error instanceof MkeError && isCompacted(error.details.cause))) throw error;
        }
    }

    async defragment(deadline: Deadline): Promise<void> {
        await this.call("defragmenting", () => this.client.maintenance.defragment(callOptionsFor(deadline)));
    }

    async clearSpaceAlarms(): Promise<void> {
        const { maintenance } = this.client;
        const { alarms } = await this.read("alarms", () => maintenance.alarm({ action: "Get", alarm: "Nospace" }));
        for (const { memberID } of alarms)
            await this.call("clearing the alarm", () =>
                maintenance.alarm({ action: "Deactivate", alarm: "Nospace", memberID }),
            );
    }

    close(): void {
        this.client.close();
        this.tunnel.close();
    }

    [Symbol.dispose](): void {
        this.close();
    }

    private read<T>(name: string, request: () => Promise<T>): Promise<T> {
        const options = { waits: this.waitsForRecovery, firstPause: 2 * RECONNECT_PAUSE };
        return retrying(() => this.call(name, request), options);
    }

    private async call<T>(name: string, request: () => Promise<T>): Promise<T> {
        try {
            return await request();
        } catch (error) {
            throw classifyEtcdError(this.address, name, error, this.tunnel.lastError);
        }
    }
}
