/** Edits of k0s's settings, and what a scene can observe of their effects. */
import { supervisedBy } from "../sim/k0s/processes";
import { parseKubeconfig } from "../sim/model/pki";
import type { Scene } from "./scene";
import { readConfig } from "../sim/k0s/node-config";
import type { ControllerDaemon } from "../sim/k0s/controller";
import type { Manifests } from "../sim/k0s/manifests";
import { RESOURCES } from "../sim";
import type { SceneProgram } from "./scene-program";

export const K0S_YAML = "/etc/k0s/k0s.yaml";
export const SECOND_BALANCER = "192.0.2.201";

export const withSpec = (spec: object, plane: SceneProgram["plane"] = {}) => ({
    plane: { ...plane, k0sConfig: { spec } },
});
export function controllersOf({ sim }: Scene): ControllerDaemon[] {
    return [...sim.cluster.daemons].sort((one, other) => one.host.name.localeCompare(other.host.name));
}

export function configsOf(scene: Scene) {
    return controllersOf(scene).map(({ host }) => readConfig(host, K0S_YAML));
}

/** The controllers whose k0s.yaml or running configuration contains the text. */
export function holdersOf(scene: Scene, text: string): string[] {
    const holders = controllersOf(scene).filter(({ host, config }) =>
        JSON.stringify([readConfig(host, K0S_YAML).spec, config.raw.spec]).includes(text),
    );
    return holders.map(({ host }) => host.name);
}

export function addSecondBalancer({ sim }: Scene): void {
    sim.world.network.addLoadBalancer(
        SECOND_BALANCER,
        sim.hosts.filter(({ name }) => name.startsWith("c")),
    );
}

export function kubeletServerOf({ sim }: Scene, name: string): string {
    return new URL(parseKubeconfig(sim.getHost(name).files.text("/var/lib/k0s/kubelet.conf") ?? "").server).hostname;
}

export function storedDrift({ stack }: Scene): string[] {
    return [...stack.state.values()]
        .flatMap(({ outs }) => (outs["drift"] as string[]).map((drift) => `${String(outs["nodeName"])}: ${drift}`))
        .sort();
}

/** What does not work in the cluster. */
export function clusterFaults(scene: Scene, manifests: Manifests): string[] {
    const { store, kubelets } = scene.sim.cluster;
    return [
        controllersOf(scene).flatMap((daemon) =>
            supervisedBy(daemon).flatMap(({ name, unknownFlag }) =>
                unknownFlag ? `${name} exits on ${daemon.host.name}` : [],
            ),
        ),
        manifests.isDnsWorking ? [] : "DNS is down",
        manifests.cutOffProxies.map((name) => `kube-proxy is cut off on ${name}`),
        store
            .list(manifests.charts)
            .flatMap(({ metadata, status }) => (status?.["error"] ? `${metadata.name} fails` : [])),
        store
            .list(RESOURCES.nodes)
            .flatMap(({ metadata: { name } }) => (kubelets.get(name)?.running === true ? [] : `${name} has no API`)),
    ].flat();
}
