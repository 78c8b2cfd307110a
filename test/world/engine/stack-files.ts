/** Manifests for scenes and the soak. The manifest `platform/shop` is a file with one Namespace, `shop`. */
import assert from "node:assert/strict";
import { RESOURCES, type Simulation } from "../sim";

export const MANIFESTS = "/var/lib/k0s/manifests";

export function namespaces(...names: readonly string[]): string {
    return names.map((name) => `apiVersion: v1\nkind: Namespace\nmetadata:\n  name: ${name}\n`).join("---\n");
}

export function manifestPath(manifest: string): string {
    return `${MANIFESTS}/${manifest}.yaml`;
}

function contentOf(manifest: string): string {
    return namespaces(manifest.replace(/.*\//, ""));
}

/** The inputs that declare these manifests. */
export function declaring(...manifests: readonly string[]): { files: Record<string, { content: string }> } {
    return { files: Object.fromEntries(manifests.map((name) => [manifestPath(name), { content: contentOf(name) }])) };
}

/** An administrator writes a manifest to the hosts, which are separated by spaces. */
export function writeManifest(sim: Simulation, hosts: string, manifest: string, content = contentOf(manifest)): void {
    for (const host of hosts.split(" ")) sim.getHost(host).files.write(manifestPath(manifest), content, 0o600);
}

/** Makes this host k0s's leader, as an election would. */
export function elect({ cluster }: Simulation, host: string): void {
    cluster.leader.holder = [...cluster.daemons].find((daemon) => daemon.host.name === host) ?? assert.fail(host);
}

/** Runs the `kubectl label` commands of a refused move, and returns their number. */
export function followLabelAdvice({ cluster }: Simulation, errors: string): number {
    const commands = [...errors.matchAll(/^ +kubectl label (?:-n (\S+) )?(\w+) (\S+) (\S+)-$/gm)];
    for (const [, namespace, type, name = "", label = ""] of commands) {
        const resource = Object.values(RESOURCES).find(({ kind }) => kind.toLowerCase() === type) ?? assert.fail(type);
        cluster.store.update(
            resource,
            name,
            ({ metadata }) => Reflect.deleteProperty(metadata.labels ?? {}, label),
            namespace,
        );
    }
    return commands.length;
}
