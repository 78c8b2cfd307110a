/** Manual changes to a cluster, and the pasting of the inputs that a message prints for them. */
import assert from "node:assert/strict";
import { runInNewContext } from "node:vm";
import type { Scene } from "./scene";
import type { SharedInputs } from "./scene-program";
import { RESOURCES } from "../sim";
import type { KubeObject } from "../sim/model/store";

/** The warnings about settings or manifests that a replacement would lose. */
export const LOSS_WARNING = /the program does not declare|manifests differ|no controller's copy/;
export const EDGE = { "example.com/edge": "true" };

export function editNode({ sim }: Scene, name: string, edit: (node: KubeObject) => void): void {
    sim.cluster.store.update(RESOURCES.nodes, name, edit);
}

export function label(scene: Scene, names: string, labels: Record<string, string>): void {
    for (const name of names.split(" "))
        editNode(scene, name, ({ metadata }) => (metadata.labels = { ...metadata.labels, ...labels }));
}

/** Evaluates the first inputs that the text offers. `readSource` stands for the copy of a file into the project. */
export function pasted(text: string, readSource = (_path: string) => ""): SharedInputs {
    const [, code] = /add to the inputs of .*:\n +(.+)/.exec(text) ?? assert.fail(`no inputs to paste in: ${text}`);
    const config = { requireSecret: (name: string) => `value of ${name}` };
    const inputs = JSON.parse(
        runInNewContext(`JSON.stringify({ ${code ?? ""} })`, { config }) as string,
    ) as SharedInputs;
    const files = Object.keys(inputs.files ?? {}).map((path) => [path, { content: readSource(path) }] as const);
    return { ...inputs, ...(files.length > 0 && { files: Object.fromEntries(files) }) };
}

/**
 * Like AWS's cloud controller, initialises only a Node that has registered with the cloud provider's flag. Call it before
 * the first Node exists, or list the Nodes that it has initialised before.
 */
export function runCloudController(scene: Scene, initialized: string): void {
    const { sim } = scene;
    const seen = new Set<string | undefined>();
    const initialize = (name: string) =>
        editNode(scene, name, (node) => (node.spec = { ...node.spec, providerID: `aws:///eu-west-1a/i-${name}` }));
    const sync = () => {
        for (const { metadata } of sim.cluster.store.list(RESOURCES.nodes)) {
            const args = sim.getHost(metadata.name).units.installed?.args.join(" ") ?? "";
            if (!seen.has(metadata.uid) && /cloud-provider=(true|external)/.test(args))
                sim.world.clock.after(20, () => initialize(metadata.name));
            seen.add(metadata.uid);
        }
        sim.world.clock.after(1, sync);
    };
    initialized.split(" ").forEach(initialize);
    sync();
}
