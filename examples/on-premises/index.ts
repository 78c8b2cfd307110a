import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

const { controllers, workers } = hostsFromFile("hosts.yaml", { strict: true });
const nodes = [
    ...controllers.map(({ name, ...args }) => new MkeControllerNode(name, { defaults: "v1", ...args })),
    ...workers.map(({ name, ...args }) => new MkeWorkerNode(name, { defaults: "v1", ...args })),
];

export const summary = nodes.map(({ nodeName, status, drift }) => ({ nodeName, status, drift }));
