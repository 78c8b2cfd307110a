/** Enables encryption of Secrets at rest on a lab cluster. */
import { randomBytes } from "node:crypto";
import { waitForOutput } from "./checks";
import { type Machine, runOn } from "./machines";

/** The path of the EncryptionConfiguration. It is outside k0s's data directory, and `k0s.yaml` refers to it. */
export const ENCRYPTION_CONFIG = "/etc/k0s/encryption.yaml";

/** Enables encryption on the controller, copies the configuration to the other machines, and returns the key. */
export async function enableEncryption(controller: Machine, others: readonly Machine[] = []): Promise<string> {
    const secret = randomBytes(32).toString("base64");
    const config = {
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [
            { resources: ["secrets"], providers: [{ aescbc: { keys: [{ name: "one", secret }] } }, { identity: {} }] },
        ],
    };
    for (const machine of [controller, ...others]) {
        await runOn(machine, `mkdir -p /etc/k0s && echo '${JSON.stringify(config)}' >${ENCRYPTION_CONFIG}`);
    }
    await runOn(controller, `chown kube-apiserver ${ENCRYPTION_CONFIG} && chmod 640 ${ENCRYPTION_CONFIG}`);
    const args = `    extraArgs: { encryption-provider-config: ${ENCRYPTION_CONFIG} }`;
    await runOn(controller, `sed -i 's|^  api:|&\\n${args}|' /etc/k0s/k0s.yaml && systemctl restart k0scontroller`);
    await waitForApi(controller);
    return secret;
}

export function waitForApi(machine: Machine): Promise<void> {
    return waitForOutput(120, machine, "k0s kubectl get --raw /readyz", "ok");
}
