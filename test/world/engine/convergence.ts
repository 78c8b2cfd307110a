/** Compares a simulated cluster with the cluster that a program declares. */
import { RESOURCES, type Simulation } from "../sim";
import { isReady } from "../sim/k0s/kubelet";
import { NLLB_KUBECONFIG } from "../sim/k0s/worker";
import type { KubeObject } from "../sim/model/store";
import { apiServerOf, isControllerName, isCordoned, isWorkerName, runsKubelet } from "./queries";

/** The Nodes that an autoscaler launches, which no program declares. */
const AUTOSCALED = /^auto\d/;

/** Lists the differences from a healthy cluster of exactly these machines. */
export function differences(sim: Simulation, machines: readonly string[]): string[] {
    const { etcd, store } = sim.cluster;
    const hosts = machines.map((name) => sim.getHost(name));
    const controllers = hosts.filter(({ name }) => isControllerName(name));
    const controllerAddresses = controllers.map(({ address }) => address);
    const controllerNames = controllers.map(({ hostName }) => hostName);
    const kubeletNames = hosts.filter(runsKubelet).map(({ hostName, kubeletName }) => kubeletName ?? hostName);
    const memberAddresses = etcd.members.map(({ peerAddress }) => peerAddress);
    const unhealthyMembers = etcd.members.filter(({ id, learner }) => learner || !etcd.isAlive(id));
    const nodes = store.list(RESOURCES.nodes, undefined, (node) => !AUTOSCALED.test(nameOf(node)));
    const unusableNodes = nodes.filter((node) => !isReady(node.status) || isCordoned(node));
    return [
        ...compare("etcd members", memberAddresses, controllerAddresses),
        ...compare("EtcdMembers", store.list(RESOURCES.etcdMembers).map(nameOf), controllerNames),
        ...compare("Nodes", nodes.map(nameOf), kubeletNames),
        ...unhealthyMembers.map(({ name }) => `member ${name} is not a healthy voter`),
        ...unusableNodes.map((node) => `Node ${nameOf(node)} is NotReady or cordoned`),
    ];
}

/** Lists the workers among these machines that use only the API server of some other machine. */
export function strandedWorkers(sim: Simulation, machines: readonly string[]): string[] {
    const others = sim.hosts.filter(({ name }) => !machines.includes(name));
    return machines
        .filter(isWorkerName)
        .map((name) => sim.getHost(name))
        .filter(({ files }) => !files.exists(NLLB_KUBECONFIG))
        .flatMap((worker) => {
            const server = others.find(({ address }) => address === apiServerOf(worker));
            return server === undefined ? [] : `${worker.name} still uses the API server of ${server.name}`;
        });
}

function nameOf({ metadata }: KubeObject): string {
    return metadata.name;
}

function compare(subject: string, found: readonly string[], expected: readonly string[]): string[] {
    const [actual, wanted] = [found, expected].map((names) => names.toSorted().join(" "));
    return actual === wanted ? [] : [`${subject} are [${actual}], expected [${wanted}]`];
}
