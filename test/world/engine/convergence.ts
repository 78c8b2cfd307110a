/** Compares a simulated cluster with the cluster that a program declares. */
import { RESOURCES, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import type { KubeObject } from "../sim/model/store";
import { isCordoned } from "./queries";

/** Lists the differences from a healthy cluster of exactly these machines. Controller names start with `c`. */
export function differences(sim: Simulation, machines: readonly string[]): string[] {
    const { etcd, store } = sim.cluster;
    const hosts = machines.map((name) => sim.getHost(name));
    const controllers = hosts.filter(({ name }) => name.startsWith("c"));
    const kubelets = hosts.filter(
        (host) => !controllers.includes(host) || host.units.installed?.args.includes("--enable-worker=true") === true,
    );
    const nodes = store.list(RESOURCES.nodes);
    const unusable = nodes.filter((node) => !isReady(node.status) || isCordoned(node));
    return [
        ...compare(
            "etcd members",
            etcd.members.map(({ peerAddress }) => peerAddress),
            controllers.map(({ address }) => address),
        ),
        ...compare(
            "EtcdMembers",
            store.list(RESOURCES.etcdMembers).map(nameOf),
            controllers.map(({ hostName }) => hostName),
        ),
        ...compare(
            "Nodes",
            nodes.map(nameOf),
            kubelets.map(({ hostName, kubeletName }) => kubeletName ?? hostName),
        ),
        ...etcd.members
            .filter(({ id, learner }) => learner || !etcd.isAlive(id))
            .map(({ name }) => `member ${name} is not a healthy voter`),
        ...unusable.map((node) => `Node ${nameOf(node)} is NotReady or cordoned`),
    ];
}

function nameOf({ metadata }: KubeObject): string {
    return metadata.name;
}

function compare(what: string, found: readonly string[], expected: readonly string[]): string[] {
    const [actual, wanted] = [found, expected].map((names) => names.toSorted().join(" "));
    return actual === wanted ? [] : [`${what} are [${actual}], expected [${wanted}]`];
}
