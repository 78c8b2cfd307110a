/** Queries a lab cluster with etcdctl and kubectl, independently of the provider. */
import { type Machine, runOn } from "./machines";

export interface EtcdMemberInfo {
    readonly id: string;
    readonly name: string;
    readonly peer: string;
    readonly learner: boolean;
    readonly leader: boolean;
}

const ETCDCTL =
    "etcdctl --endpoints=https://127.0.0.1:2379 --cacert=/var/lib/k0s/pki/etcd/ca.crt " +
    "--cert=/var/lib/k0s/pki/apiserver-etcd-client.crt --key=/var/lib/k0s/pki/apiserver-etcd-client.key";

/** Builds an etcdctl command for the etcd member of the machine on which it runs. */
export function etcdctl(command: string): string {
    return `${ETCDCTL} ${command}`;
}

interface MemberList {
    readonly members: readonly { ID: string; name?: string; peerURLs: string[]; isLearner?: boolean }[];
}

export interface EtcdInfo {
    readonly clusterId: string;
    readonly members: readonly EtcdMemberInfo[];
}

/** Queries the machine's etcd member. Throws if the member does not respond. */
export async function queryEtcd(machine: Machine): Promise<EtcdInfo> {
    const command = `${etcdctl("member list -w json")} && ${etcdctl("endpoint status -w json")}`;
    const [list = "", status = ""] = (await runOn(machine, command)).split("\n");
    const leader = hexField(status, "leader");
    const { members } = JSON.parse(quoteIds(list)) as MemberList;
    return {
        clusterId: hexField(list, "cluster_id"),
        members: members.map(({ ID, name = "", peerURLs, isLearner = false }) => ({
            id: ID,
            name,
            peer: peerURLs.join(","),
            learner: isLearner,
            leader: ID === leader,
        })),
    };
}

export async function listEtcdMembers(machine: Machine): Promise<EtcdMemberInfo[]> {
    return [...(await queryEtcd(machine)).members];
}

/** Returns the hexadecimal ID of the member at the machine's address, as listed by etcd on the controller `via`. */
export async function memberIdOf({ address }: Machine, via: Machine): Promise<string> {
    const member = (await listEtcdMembers(via)).find(({ peer }) => peer.includes(`//${address}:`));
    if (member === undefined) throw new Error(`etcd has no member at ${address}`);
    return member.id;
}

/** Converts member IDs to hexadecimal strings, because JSON.parse would round 64-bit numbers. */
function quoteIds(json: string): string {
    return json.replace(/"ID":\s*(\d+)/g, (_all, decimal: string) => `"ID":"${BigInt(decimal).toString(16)}"`);
}

function hexField(json: string, key: string): string {
    const decimal = new RegExp(`"${key}":\\s*(\\d+)`).exec(json)?.[1];
    return decimal === undefined ? "" : BigInt(decimal).toString(16);
}

/** Transfers the etcd leadership to `target`. The current leader must be one of `machines`. */
export async function transferLeadership(machines: readonly Machine[], target: Machine): Promise<void> {
    const [first] = machines;
    if (first === undefined) throw new Error("the list of machines is empty");
    const members = await listEtcdMembers(first);
    const targetMember = members.find(({ peer }) => peer.includes(`//${target.address}:`));
    const leader = members.find((member) => member.leader);
    const leaderMachine = machines.find(({ address }) => leader?.peer.includes(`//${address}:`));
    if (targetMember === undefined || leaderMachine === undefined) throw new Error("no such member");
    if (targetMember.leader) return;
    await runOn(leaderMachine, etcdctl(`move-leader ${targetMember.id}`));
}

export async function kubectl(machine: Machine, args: string): Promise<KubeList> {
    return JSON.parse(await runOn(machine, `k0s kubectl ${args} -o json`)) as KubeList;
}

export interface KubeList {
    readonly items: readonly {
        readonly metadata: {
            readonly name: string;
            readonly uid: string;
            readonly creationTimestamp: string;
            readonly deletionTimestamp?: string;
            readonly annotations?: Record<string, string>;
            readonly labels?: Record<string, string>;
        };
        readonly spec?: {
            readonly leave?: boolean;
            readonly nodeName?: string;
            readonly unschedulable?: boolean;
        };
        readonly status?: {
            readonly conditions?: readonly { type: string; status: string; lastTransitionTime: string }[];
            readonly memberID?: string;
        };
    }[];
}

export async function listNames(machine: Machine, kind: string): Promise<string[]> {
    return (await kubectl(machine, `get ${kind}`)).items.map(({ metadata }) => metadata.name).sort();
}

export function isReady({ status }: KubeList["items"][number]): boolean {
    return status?.conditions?.some(({ type, status: value }) => type === "Ready" && value === "True") ?? false;
}

export async function readyNodes(machine: Machine): Promise<string[]> {
    const ready = (await kubectl(machine, "get nodes")).items.filter(isReady);
    return ready.map(({ metadata }) => metadata.name).sort();
}

/** Returns the status and transition time of the Node's Ready condition. Equal results mean that it did not change. */
export async function readySince(machine: Machine, node: string): Promise<string> {
    const { items } = await kubectl(machine, "get nodes");
    const conditions = items.find(({ metadata }) => metadata.name === node)?.status?.conditions;
    const ready = conditions?.find(({ type }) => type === "Ready");
    return `${ready?.status} since ${ready?.lastTransitionTime}`;
}

export interface EtcdMemberObject {
    readonly name: string;
    readonly memberId: string | undefined;
    readonly joined: string | undefined;
    readonly leave: boolean;
}

/** Returns k0s's EtcdMember objects. `leave` is a request to remove the member; the rest is k0s's last status. */
export async function listEtcdMemberObjects(machine: Machine): Promise<EtcdMemberObject[]> {
    const { items } = await kubectl(machine, "get etcdmembers");
    return items.map(({ metadata, spec, status }) => ({
        name: metadata.name,
        memberId: status?.memberID,
        joined: status?.conditions?.find(({ type }) => type === "Joined")?.status,
        leave: spec?.leave ?? false,
    }));
}

export function readClusterId(machine: Machine): Promise<string> {
    return runOn(machine, "k0s kubectl get namespace kube-system -o jsonpath='{.metadata.uid}'");
}

/** Returns the files, units and processes of k0s on a machine. The list is empty after a clean removal. */
export async function leftoversOn(machine: Machine): Promise<string[]> {
    const script = [
        "ls -d /etc/systemd/system/k0s*.service /etc/k0s/k0stoken /etc/k0s/k0s.yaml /etc/pulumi-mke /run/k0s 2>/dev/null",
        "ls -d /var/lib/k0s/* 2>/dev/null",
        "pgrep -fa '/usr/local/bin/k0s|kubelet|kube-apiserver' | grep -v pgrep",
        "true",
    ].join("; ");
    return (await runOn(machine, script)).split("\n").filter((line) => line !== "");
}

export function memberTable(members: readonly EtcdMemberInfo[]): string {
    return members
        .map(
            ({ id, name, peer, learner, leader }) =>
                `  ${id.padEnd(16)} ${name.padEnd(6)} ${peer} ${learner ? "learner" : leader ? "leader" : "voter"}`,
        )
        .join("\n");
}
