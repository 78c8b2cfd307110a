import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

const { controllers, workers } = hostsFromFile("hosts.yaml");
const nodes = [
    ...controllers.map(({ name, ...args }) => new MkeControllerNode(name, args)),
    ...workers.map(({ name, ...args }) => new MkeWorkerNode(name, args)),
];

export const summary = nodes.map(({ nodeName, status, drift }) => ({ nodeName, status, drift }));
