import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { MkeControlPlane, MkeWorkerNode, MkeWorkerPool } from "pulumi-mke";
import type { ComponentIntent } from "../../../provider/model/program/intent";
import { register } from "../../world/engine/sdk-program";
import { isMarkedSecret, resolveOutput, startMocks } from "../../world/support/mocks";

const HOSTS = { a: "10.0.0.1", b: "10.0.0.2" };
const ELSEWHERE = { controllers: ["10.0.0.1"] };

class Machine extends pulumi.CustomResource {
    constructor(name: string) {
        super("test:index:Machine", name);
    }
}

async function declare() {
    const { program, dependencies } = await register("test", () => {
        const cp = new MkeControlPlane("cp", { hosts: HOSTS });
        const { cluster } = cp;
        const pools = [
            new MkeWorkerPool("linked", { cluster, hosts: { x: new Machine("linked").id } }),
            new MkeWorkerPool("ordered", { cluster: ELSEWHERE, hosts: ["ordered"] }, { dependsOn: cp }),
            new MkeWorkerPool("independent", { cluster: ELSEWHERE, hosts: ["independent"] }),
        ];
        return [
            ...pools.flatMap(({ nodes }) => Object.values(nodes)),
            new MkeWorkerNode("single", { cluster, host: "single" }),
            new MkeWorkerNode("frozen", { cluster, host: "frozen" }, { ignoreChanges: ["k0s.version"] }),
        ];
    });
    const carriedBy = (name: string) =>
        (program.get(name)?.["intent"] as ComponentIntent).dependents?.map(({ inputs }) => inputs?.["host"]);
    return { carriedBy, dependencies };
}

describe("the first node of a control plane", () => {
    it("carries the nodes that wait for it, without depending on their machines", async () => {
        const { carriedBy, dependencies } = await declare();
        assert.deepEqual(carriedBy("cp-a"), [HOSTS.b, "linked", "ordered", "single"]);
        assert.deepEqual([carriedBy("cp-b"), dependencies.get("cp-a")], [undefined, []]);
    });

    it("carries their environment, whose proxy a download needs", async () => {
        const registered = startMocks();
        const environment = { HTTPS_PROXY: "http://proxy.example:3128" };
        await resolveOutput(new MkeControlPlane("cp", { hosts: HOSTS, environment }).cluster);
        const intent = registered.find(({ name }) => name === "cp-a")?.inputs["intent"] as { value: ComponentIntent };
        assert.deepEqual(intent.value.dependents?.[0]?.inputs?.["environment"], environment);
    });

    it("carries their image bundles, but no other file and no output, unless they upgrade", async () => {
        const registered = startMocks();
        const bundle = { source: __filename, sha256: "a".repeat(64) };
        const files = {
            "/var/lib/k0s/images/a.tar": bundle,
            "/var/lib/k0s/images/b.tar": { source: pulumi.output(__filename) },
            "/etc/app/key": { source: __filename },
        };
        await resolveOutput(new MkeControlPlane("cp", { hosts: HOSTS, files }).cluster);
        const intent = registered.find(({ name }) => name === "cp-a")?.inputs["intent"] as { value: ComponentIntent };
        assert.deepEqual(intent.value.dependents?.[0]?.inputs?.["files"], { "/var/lib/k0s/images/a.tar": bundle });
    });

    it("carries an image bundle that takes longer to hash than it waits for an input @long", async () => {
        const folder = await mkdtemp(join(tmpdir(), "mke-bundle-"));
        try {
            // Reading a named pipe blocks until the test writes to it.
            const source = join(folder, "bundle.tar");
            execFileSync("mkfifo", [source]);
            const registered = startMocks();
            const files = { "/var/lib/k0s/images/a.tar": { source } };
            const { cluster } = new MkeControlPlane("cp", { hosts: HOSTS, files });
            await sleep(12_000);
            await writeFile(source, "images");
            await resolveOutput(cluster);
            const { inputs } = registered.find(({ name }) => name === "cp-a") ?? assert.fail("cp-a is not registered");
            const [dependent] = (inputs["intent"] as { value: ComponentIntent }).value.dependents ?? [];
            const sha256 = createHash("sha256").update("images").digest("hex");
            assert.deepEqual(dependent?.inputs?.["files"], { "/var/lib/k0s/images/a.tar": { source, sha256 } });
        } finally {
            await rm(folder, { recursive: true });
        }
    });

    it("carries them as a secret", async () => {
        const registered = startMocks();
        await resolveOutput(new MkeControlPlane("cp", { hosts: HOSTS }).cluster);
        assert.ok(isMarkedSecret(registered.find(({ name }) => name === "cp-a")?.inputs["intent"]));
    });
});
