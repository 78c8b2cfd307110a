/** Writes and reads the certificates and etcd data in a simulated controller's data directory. */
import type { SimHost } from "../model/host";
import { etcdWalHeader } from "./etcd-log";
import { type ClusterPki, kubeconfig } from "../model/pki";

/** A placeholder for keys that a real controller has but the simulation never reads. */
const PLACEHOLDER_KEY = "-----BEGIN PRIVATE KEY-----\nc2ltdWxhdGVk\n-----END PRIVATE KEY-----\n";

/** Writes the cluster's CA and the certificates that k0s issues before it joins etcd. */
export function writeKubernetesPki(host: SimHost, dataDir: string, pki: ClusterPki, localApiUrl: string): void {
    const write = (name: string, content: string): void => host.files.write(`${dataDir}/pki/${name}`, content, 0o640);
    write("ca.crt", pki.ca);
    for (const name of ["ca.key", "sa.key", "front-proxy-ca.key", "server.key", "k0s-api.key"])
        write(name, PLACEHOLDER_KEY);
    write("admin.crt", pki.admin.cert);
    write("admin.key", pki.admin.key);
    write("admin.conf", kubeconfig(localApiUrl, pki.ca, pki.admin));
    write("server.crt", pki.apiServer.cert);
}

export function writeEtcdPki(host: SimHost, dataDir: string, pki: ClusterPki): void {
    const write = (name: string, content: string): void => host.files.write(`${dataDir}/pki/${name}`, content, 0o640);
    write("etcd/ca.crt", pki.etcdCa);
    write("etcd/ca.key", PLACEHOLDER_KEY);
    write("etcd/server.crt", pki.etcdServer.cert);
    write("etcd/server.key", pki.etcdServer.key);
    write("etcd/peer.crt", pki.etcdServer.cert);
    write("etcd/peer.key", pki.etcdServer.key);
    write("apiserver-etcd-client.crt", pki.etcdClient.cert);
    write("apiserver-etcd-client.key", pki.etcdClient.key);
}

/** The content of a simulated etcd database, with which a restarted controller finds its cluster and member. */
interface EtcdData {
    readonly clusterId: string;
    /** The member ID in hexadecimal. */
    readonly memberId: string;
}

export function databasePath(dataDir: string): string {
    return `${dataDir}/etcd/member/snap/db`;
}

export function etcdWalPath(dataDir: string): string {
    return `${dataDir}/etcd/member/wal/0000000000000000-0000000000000000.wal`;
}

/** Writes the database and the log. `etcdId` is etcd's own cluster ID, whereas `data.clusterId` is the Kubernetes cluster's. */
export function writeEtcdData(host: SimHost, dataDir: string, data: EtcdData, etcdId: bigint): void {
    host.files.write(databasePath(dataDir), JSON.stringify(data), 0o600);
    host.files.write(etcdWalPath(dataDir), etcdWalHeader(BigInt(`0x${data.memberId}`), etcdId), 0o600);
}

/** Writes the empty database that exists before a joining etcd has reached a peer. */
export function writeEmptyDatabase(host: SimHost, dataDir: string): void {
    host.files.write(databasePath(dataDir), "", 0o600);
}

export function hasEmptyDatabase({ files }: SimHost, dataDir: string): boolean {
    return files.text(databasePath(dataDir)) !== undefined && files.text(etcdWalPath(dataDir)) === undefined;
}

/** Returns undefined if the host has no etcd database. */
export function readEtcdData(host: SimHost, dataDir: string): EtcdData | undefined {
    const text = host.files.text(databasePath(dataDir));
    if (text === undefined) return undefined;
    try {
        return JSON.parse(text) as EtcdData;
    } catch {
        // A database that the simulation did not write belongs to no known cluster.
        return { clusterId: "", memberId: "0" };
    }
}
