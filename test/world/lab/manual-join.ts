/** Joins a node without pulumi-mke, for tests of adoption. */
import { CONTROLLER_FLAGS, type Machine, runOn, upload, WORKER_FLAGS, writeFileCommand } from "./machines";

/**
 * Joins a blank machine to the cluster of the controller `first`, as an administrator would, and waits until its Node
 * is Ready. `k0s` is the binary's local path.
 */
export async function joinManually(
    machine: Machine,
    first: Machine,
    { k0s, isWorker = false }: { readonly k0s: string; readonly isWorker?: boolean },
): Promise<void> {
    await upload(machine, k0s, "/usr/local/bin/k0s");
    const role = isWorker ? "worker" : "controller";
    const files = {
        "/etc/k0s/token": await runOn(first, `k0s token create --role=${role}`),
        "/etc/k0s/k0s.yaml": (await runOn(first, "cat /etc/k0s/k0s.yaml")).replaceAll(first.address, machine.address),
    };
    const writes = Object.entries(files).map(([path, text]) => writeFileCommand(path, text));
    const roleFlags = isWorker ? WORKER_FLAGS : ["--config=/etc/k0s/k0s.yaml", "--enable-worker", ...CONTROLLER_FLAGS];
    const install = `k0s install ${role} --token-file=/etc/k0s/token ${roleFlags.join(" ")} && k0s start`;
    await runOn(machine, ["mkdir -p /etc/k0s", "chmod 755 /usr/local/bin/k0s", ...writes, install].join(" && "));
    const wait = `k0s kubectl wait --for=condition=Ready --timeout=300s node/${machine.name}`;
    await runOn(first, `until ${wait}; do sleep 0.2; done`);
}
