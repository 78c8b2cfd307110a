import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

const { controllers, workers } = hostsFromFile("hosts.yaml", { strict: true });
const safety = { defaults: "v1", drain: { protection: "strict" } } as const;
const nodes = [
    ...controllers.map(({ name, ...args }) => new MkeControllerNode(name, { ...safety, ...args })),
    ...workers.map(({ name, ...args }) => new MkeWorkerNode(name, { ...safety, ...args })),
];

export const summary = nodes.map(({ nodeName, status, drift }) => ({ nodeName, status, drift }));
