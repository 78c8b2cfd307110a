import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

// `adopt` refuses blank hosts, and `protect` refuses removals. Once the nodes are adopted, drop both to allow changes.
const there = { adopt: "required" } as const;
const { controllers, workers } = hostsFromFile("k0sctl.yaml");

for (const { name, ...args } of controllers) new MkeControllerNode(name, { ...args, ...there }, { protect: true });
for (const { name, ...args } of workers) new MkeWorkerNode(name, { ...args, ...there }, { protect: true });
