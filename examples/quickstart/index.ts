/**
 * Adds nodes to an existing cluster. Run it from the root of the repository, whose Pulumi.yaml lists the settings:
 *
 *     pulumi config set mke:controller 10.77.0.11                # an existing controller
 *     pulumi config set --path 'mke:controllers[0]' 10.77.0.12   # a host to join as a controller
 *     pulumi config set --path 'mke:workers[0]' 10.77.0.21       # a host to join as a worker
 *     pulumi config set --secret mke:privateKey < ~/.ssh/id_ed25519
 *
 * Without a key, the SSH agent is used. The secrets `mke:privateKeyPassword` and `mke:sudoPassword` are optional.
 */
import * as pulumi from "@pulumi/pulumi";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

const config = new pulumi.Config("mke");

const connection = {
    user: config.get("user") ?? "root",
    privateKey: config.getSecret("privateKey"),
    privateKeyPassword: config.getSecret("privateKeyPassword"),
    sudoPassword: config.getSecret("sudoPassword"),
};
const cluster = { controllers: [config.require("controller")], connection };
const shared = { cluster, connection };

// Each controller depends on the previous one, so that Pulumi replaces them one at a time (3 → 2 → 3).
const controllerNodes: MkeControllerNode[] = [];
for (const host of config.getObject<string[]>("controllers") ?? []) {
    const dependsOn = controllerNodes.slice(-1);
    controllerNodes.push(new MkeControllerNode(`controller-${host}`, { ...shared, host }, { dependsOn }));
}

const workerHosts = config.getObject<string[]>("workers") ?? [];
const workerNodes = workerHosts.map((host) => new MkeWorkerNode(`worker-${host}`, { ...shared, host }));

const summarize = ({ nodeName, status, drift }: MkeControllerNode | MkeWorkerNode) => ({ nodeName, status, drift });

export const controllers = controllerNodes.map(summarize);
export const workers = workerNodes.map(summarize);
