/** `mke.Cluster` as programs in other languages use it: through the plugin. */
import { appendFileSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import type { Engine } from "../../world/support/engine";
import { root } from "../../world/support/root";

const PLUGIN = join(root, "dist/sdk/plugin");

export const schema = JSON.parse(readFileSync(join(PLUGIN, "schema.json"), "utf8")) as {
    version: string;
    types: Record<string, { properties: Record<string, { description: string }> }>;
};

/** What a generated SDK declares. */
export class RemoteCluster extends pulumi.ComponentResource {
    declare readonly kubeconfig: pulumi.Output<string | undefined>;
    declare readonly clusterId: pulumi.Output<string>;

    constructor(args: object, opts: pulumi.ComponentResourceOptions = {}, name = "prod") {
        const outputs = { kubeconfig: undefined, clusterId: undefined };
        super("mke:index:Cluster", name, { ...args, ...outputs }, { ...opts, version: schema.version }, true);
    }
}

/** Adds the plugin to the engine's project. */
export async function installPlugin(engine: Engine): Promise<void> {
    const folder = (await engine.shell("pwd")).stdout.trim();
    symlinkSync(join(PLUGIN, "main.js"), join(folder, "pulumi-resource-mke"));
    const plugins = { providers: [{ name: "mke", path: folder }] };
    appendFileSync(join(folder, "Pulumi.yaml"), `plugins: ${JSON.stringify(plugins)}\n`);
}
