import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

const { controllers, workers } = hostsFromFile("hosts.yaml", { strict: true });
const drain = { protection: "strict" } as const;
const nodes = [
    ...controllers.map(({ name, ...args }) => new MkeControllerNode(name, { drain, ...args })),
    ...workers.map(({ name, ...args }) => new MkeWorkerNode(name, { drain, ...args })),
];

export const summary = nodes.map(({ nodeName, status, drift }) => ({ nodeName, status, drift }));
