import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";

// A host that is no node yet is an error: this program adopts, and joins nobody.
const there = { defaults: "v1", adopt: "required" } as const;
const { controllers, workers } = hostsFromFile("k0sctl.yaml", { strict: true });

for (const { name, ...args } of controllers) new MkeControllerNode(name, { ...args, ...there }, { protect: true });
for (const { name, ...args } of workers) new MkeWorkerNode(name, { ...args, ...there }, { protect: true });
