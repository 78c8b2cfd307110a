/** Queries a lab cluster with etcdctl and kubectl, independently of the provider. */
import { type Machine, runOn } from "./machines";

export interface EtcdMemberInfo {
    readonly id: string;
    readonly name: string;
    /** The peer URLs, separated by commas. */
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
    readonly members: EtcdMemberInfo[];
}

/** Returns the URL at which other etcd members reach the machine's member. */
export function peerUrlOf({ address }: Machine): string {
    return `https://${address}:2380`;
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
    return (await queryEtcd(machine)).members;
}

/** Returns the hexadecimal ID of the member at the machine's address, as listed by etcd on the controller. */
export async function memberIdOf({ address }: Machine, controller: Machine): Promise<string> {
    const member = (await listEtcdMembers(controller)).find(({ peer }) => peer.includes(`//${address}:`));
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
export async function transferLeadership(machines: readonly [Machine, ...Machine[]], target: Machine): Promise<void> {
    const members = await listEtcdMembers(machines[0]);
    const targetMember = members.find(({ peer }) => peer.includes(`//${target.address}:`));
    const leader = members.find((member) => member.leader);
    const leaderMachine = machines.find(({ address }) => leader?.peer.includes(`//${address}:`));
    if (targetMember === undefined || leaderMachine === undefined) throw new Error("no such member");
    if (targetMember.leader) return;
    await runOn(leaderMachine, etcdctl(`move-leader ${targetMember.id}`));
}

/** Runs `k0s kubectl` on a controller, and returns its standard output. */
export function kubectl(controller: Machine, args: string): Promise<string> {
    return runOn(controller, `k0s kubectl ${args}`);
}

/** Returns the fields that a JSONPath template selects from an object, such as `node w1`. */
export function jsonPath(controller: Machine, object: string, template: string): Promise<string> {
    return kubectl(controller, `get ${object} -o jsonpath='${template}'`);
}

/** The fields of Nodes, Pods and EtcdMembers that the tests read. */
interface KubeObject {
    readonly metadata: {
        readonly name: string;
        readonly uid: string;
        readonly creationTimestamp: string;
        readonly deletionTimestamp?: string;
        readonly annotations?: Record<string, string>;
    };
    readonly spec?: { readonly leave?: boolean; readonly nodeName?: string; readonly unschedulable?: boolean };
    readonly status?: {
        readonly conditions?: readonly { type: string; status: string; lastTransitionTime: string }[];
        readonly memberID?: string;
    };
}

/** `query` is a kind, optionally followed by a selector: `pods -l app=shop`. */
export async function listObjects(controller: Machine, query: string): Promise<KubeObject[]> {
    return (JSON.parse(await kubectl(controller, `get ${query} -o json`)) as { items: KubeObject[] }).items;
}

export async function listNames(controller: Machine, kind: string): Promise<string[]> {
    return (await listObjects(controller, kind)).map(({ metadata }) => metadata.name).sort();
}

function conditionOf(object: KubeObject | undefined, type: string) {
    return object?.status?.conditions?.find((condition) => condition.type === type);
}

export function isReady(object: KubeObject): boolean {
    return conditionOf(object, "Ready")?.status === "True";
}

export async function readyNodes(controller: Machine): Promise<string[]> {
    const ready = (await listObjects(controller, "nodes")).filter(isReady);
    return ready.map(({ metadata }) => metadata.name).sort();
}

export async function cordonedNodes(controller: Machine): Promise<string[]> {
    const cordoned = (await listObjects(controller, "nodes")).filter(({ spec }) => spec?.unschedulable === true);
    return cordoned.map(({ metadata }) => metadata.name);
}

/** Returns the status of the Node's Ready condition: "True", "False" or "Unknown". */
export function readyStatus(controller: Machine, { name }: Machine): Promise<string> {
    return jsonPath(controller, `node ${name}`, '{.status.conditions[?(@.type=="Ready")].status}');
}

/** Returns the status and transition time of the Node's Ready condition. Equal results mean that it did not change. */
export async function readySince(controller: Machine, { name }: Machine): Promise<string> {
    const node = (await listObjects(controller, "nodes")).find(({ metadata }) => metadata.name === name);
    const ready = conditionOf(node, "Ready");
    return `${ready?.status} since ${ready?.lastTransitionTime}`;
}

/** Returns k0s's EtcdMember objects. `leave` is a request to remove the member; the rest is k0s's last status. */
export async function listEtcdMemberObjects(controller: Machine) {
    return (await listObjects(controller, "etcdmembers")).map((object) => ({
        name: object.metadata.name,
        memberId: object.status?.memberID,
        joined: conditionOf(object, "Joined")?.status,
        leave: object.spec?.leave ?? false,
    }));
}

/** The UID of the namespace kube-system identifies a cluster. */
export function readClusterId(machine: Machine): Promise<string> {
    return jsonPath(machine, "namespace kube-system", "{.metadata.uid}");
}

/** Returns systemd's invocation IDs of each machine's k0s services. An ID changes each time that k0s starts. */
export function k0sInvocationIds(machines: readonly Machine[]): Promise<string[]> {
    const command = "systemctl show -p InvocationID k0scontroller k0sworker";
    return Promise.all(machines.map((machine) => runOn(machine, command)));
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

export function formatMembers(members: readonly EtcdMemberInfo[]): string {
    const rows = members.map(({ id, name, peer, learner, leader }) => {
        const votingRole = leader ? "leader" : "voter";
        return `  ${id.padEnd(16)} ${name.padEnd(6)} ${peer} ${learner ? "learner" : votingRole}`;
    });
    return rows.join("\n");
}
