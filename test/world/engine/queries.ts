/** Reads the true state of a simulated host, without going through the provider. */
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { RESOURCES, type SimHost, type Simulation } from "../sim";
import type { EtcdMember } from "../sim/model/etcd";
import type { KubeObject } from "../sim/model/store";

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

/** Returns the marker, the JSON file in which the provider records the host's owner and current operation, or "". */
export function markerText({ files }: SimHost): string {
    return files.text(MARKER_PATH) ?? "";
}

/** Returns the API server that a worker's kubelet uses, or "" if the worker never joined. */
export function serverOf({ files, units }: Pick<SimHost, "files" | "units">): string {
    const kubeconfig = files.text(`${dataDirOf({ units })}/kubelet.conf`) ?? "";
    return /https:\/\/([\d.]+|\[\S+\]):/.exec(kubeconfig)?.[1] ?? "";
}

export function dataDirOf({ units }: Pick<SimHost, "units">): string {
    return units.installed?.flag("data-dir") ?? "/var/lib/k0s";
}
