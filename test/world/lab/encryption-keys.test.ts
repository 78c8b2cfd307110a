/** Follows docs/settings.md#encrypting-secrets-at-rest, while a client on each controller writes and reads Secrets. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { it } from "mocha";
import { ENCRYPTION_CONFIG } from "./encryption";
import { describeOnOwnLab, type DesiredNodes } from "./lab";
import { c1, c2, c3, runOn, writeFileCommand } from "./machines";

const CONTROLLERS = [c1, c2, c3];
const CLIENT_LOG = "/run/client.log";
/** Each line of the log is a response that is not 200, or the word "read". */
const CLIENT = `
pki=/var/lib/k0s/pki url=https://127.0.0.1:6443/api/v1/namespaces/default/secrets
call() { curl -s -m 5 --cacert $pki/ca.crt --cert $pki/admin.crt --key $pki/admin.key "$@"; }
while sleep 1; do
  call -X PATCH -H 'Content-Type: application/merge-patch+json' -d "{\\"stringData\\":{\\"at\\":\\"$(date +%s)\\"}}" "$url/$(hostname)" | grep '"message"'
  call "$url/c1" "$url/c2" "$url/c3" "$url/old" | sed -n 's/.*"kind": "Secret".*/read/p; /"message"/p'
done >>${CLIENT_LOG}
`;

const aes = (name: string, bytes = 32) => ({
    aescbc: { keys: [{ name, secret: randomBytes(bytes).toString("base64") }] },
});
const [PLAIN, KEY1, KEY2] = [{ identity: {} }, aes("key1"), aes("key2")];

function withKeys(step: number, providers: readonly object[]): DesiredNodes {
    const content = JSON.stringify({
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [{ resources: ["secrets"], providers }],
    });
    return {
        controllers: CONTROLLERS,
        controllerInputs: {
            files: { [ENCRYPTION_CONFIG]: { content, mode: "0400", owner: "kube-apiserver" } },
            k0sConfig: { spec: { api: { extraArgs: { "encryption-provider-config": ENCRYPTION_CONFIG } } } },
            restartTriggers: [`keys-${step}`],
        },
    };
}

/** The client's own updates can make the command conflict, after which the guide runs it again. */
function rewriteSecrets(): Promise<string> {
    const command = "k0s kubectl get secrets --all-namespaces -o json | k0s kubectl replace -f -";
    return runOn(c1, `for attempt in $(seq 20); do ${command} && exit; done; exit 1`);
}

describeOnOwnLab("encryption at rest", { controllers: CONTROLLERS }, (lab) => {
    async function apply(step: number, providers: readonly object[]): Promise<void> {
        const output = await lab().outputDuring(() => lab().up(withKeys(step, providers)));
        assert.doesNotMatch(output, /is the first key|only when it starts/);
    }

    it("joins three controllers, and starts their clients", async () => {
        await lab().up({ controllers: CONTROLLERS });
        await runOn(c1, "for name in c1 c2 c3 old; do k0s kubectl create secret generic $name; done");
        for (const machine of CONTROLLERS)
            await runOn(machine, `${writeFileCommand("/run/client.sh", CLIENT)} && systemd-run sh /run/client.sh`);
    });

    it("refuses a file without identity", async () => {
        assert.match(await lab().failingUp(withKeys(1, [KEY1])), /identity is dropped, but is used by \d+ stored/);
    });

    it("enables encryption", async () => {
        await apply(1, [PLAIN, KEY1]);
        await apply(2, [KEY1, PLAIN]);
        await rewriteSecrets();
    });

    it("refuses a replaced key", async () => {
        const error = await lab().failingUp(withKeys(3, [KEY2]));
        assert.match(error, /key1 is dropped, but is used by \d+ stored values, c\d for its writes/);
    });

    it("refuses a key of the wrong size", async () => {
        assert.match(await lab().failingUp(withKeys(3, [KEY1, aes("short", 5)])), /secret must have .* but has 5/);
    });

    it("restores the old file if the API server rejects the new one", async () => {
        const error = await lab().failingUp(withKeys(3, [KEY1, { misspelt: {} }]));
        assert.match(error, /kube-apiserver does not stay up.*unknown field.*k0s runs with them/);
        for (const machine of CONTROLLERS)
            assert.doesNotMatch(await runOn(machine, `cat ${ENCRYPTION_CONFIG}`), /misspelt/);
    });

    it("rotates the key", async () => {
        await apply(3, [KEY1, KEY2]);
        await apply(4, [KEY2, KEY1]);
    });

    it("retires the old key only after the Secrets were rewritten", async () => {
        assert.match(await lab().failingUp(withKeys(5, [KEY2])), /key1 is dropped, but is used by \d+ stored/);
        await rewriteSecrets();
        await apply(5, [KEY2]);
    });

    it("has failed no read for lack of a key", async () => {
        for (const machine of CONTROLLERS) {
            const lines = (await runOn(machine, `cat ${CLIENT_LOG}`)).trim().split("\n");
            const errors = [...new Set(lines.filter((line) => line !== "read"))];
            const reads = lines.filter((line) => line === "read").length;
            console.log(`${machine.name}: ${reads} reads; other responses: ${errors.join(" | ") || "none"}`);
            assert.ok(reads > 100);
            assert.deepEqual(
                errors.filter((line) => /transform|prefix|decrypt|padding|corrupt|decode/i.test(line)),
                [],
            );
        }
    });
});
