/** Reads the true state of a simulated host, without going through the provider. */
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import type { EtcdMember } from "../sim/model/etcd";
import type { KubeObject } from "../sim/model/store";

/** By convention, the machines of controllers are named c1, c2 and so on, and those of workers w1, w2 and so on. */
export const isControllerName = (name: string): boolean => name.startsWith("c");
export const isWorkerName = (name: string): boolean => name.startsWith("w");

/** Returns the etcd member that has the host's address. */
export function memberAt({ address }: Pick<SimHost, "address">, sim: Simulation): EtcdMember | undefined {
    return sim.members().find(({ peerAddress }) => peerAddress === address);
}

export function hasLiveMember(host: SimHost, sim: Simulation): boolean {
    const member = memberAt(host, sim);
    return member !== undefined && sim.cluster.etcd.isAlive(member.id);
}

export function nodeOf({ hostName }: SimHost, { cluster }: Simulation): KubeObject | undefined {
    return cluster.store.get(RESOURCES.nodes, hostName);
}

export function isCordoned(node: Pick<KubeObject, "spec"> | undefined): boolean {
    return node?.spec?.["unschedulable"] === true;
}

export function runsK0s({ powered, units }: SimHost): boolean {
    return powered && units.installed?.active === "active";
}

/** A controller runs a kubelet only if it was installed with `--enable-worker`. */
export function runsKubelet({ name, units }: SimHost): boolean {
    return !isControllerName(name) || units.installed?.args.includes("--enable-worker=true") === true;
}

/** Returns the marker, the JSON file in which the provider records the host's owner and current operation, or "". */
export function markerText({ files }: SimHost): string {
    return files.text(MARKER_PATH) ?? "";
}

/** Returns the API server that a worker's kubelet uses, or "" if the worker never joined. */
export function apiServerOf(host: Pick<SimHost, "files" | "units">): string {
    const kubeconfig = host.files.text(`${dataDirOf(host)}/kubelet.conf`) ?? "";
    return /https:\/\/([\d.]+|\[\S+\]):/.exec(kubeconfig)?.[1] ?? "";
}

export function dataDirOf({ units }: Pick<SimHost, "units">): string {
    return units.installed?.flag("data-dir") ?? "/var/lib/k0s";
}
