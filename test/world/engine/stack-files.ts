/** Manifests for scenes and the soak. The manifest `platform/shop` is a file with one Namespace, `shop`. */
import type { Simulation } from "../sim";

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
