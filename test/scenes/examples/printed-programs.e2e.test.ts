import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { after, before, describe, it } from "mocha";
import { blocksOf, pages, programsOf } from "../../docs/blocks";
import { Engine } from "../../world/support/engine";
import { findPulumi } from "../../world/support/find-pulumi";
import { skipWithout } from "../../world/support/prerequisites";
import { root } from "../../world/support/root";
import { newSshKey } from "../../world/support/ssh-key";
import { asProgram } from "../../world/support/guide-program";
import { TIME_LIMIT } from "../e2e/scene";

/** What the programs ask of `pulumi config`, besides the key. */
const CONFIG = [
    "ami",
    "backupPassphrase",
    "clusterId",
    "controller",
    "key1",
    "keyName",
    "securityGroup",
    "subnet",
    "subnet-a",
    "subnet-b",
    "subnet-c",
];

/** A machine of a cloud, of which a preview knows nothing but that it will be there. */
class Instance extends pulumi.ComponentResource {
    readonly id = pulumi.output("i-0123");
    readonly privateIp = pulumi.output("10.0.0.1");

    constructor(name: string, _args: object, options?: pulumi.ResourceOptions) {
        super("test:Instance", name, {}, options);
    }
}

describe("what README and the guides print, previewed by the engine", function () {
    this.timeout(TIME_LIMIT);
    const engines: Engine[] = [];
    /** A preview leaves nothing behind: one stack serves all pages. */
    let shared: Engine;

    const start = async (): Promise<Engine> => {
        // A live preview would contact the printed addresses.
        const engine = await Engine.start(findPulumi() ?? "", {
            fastStart: true,
            env: { PULUMI_MKE_PREVIEW: "offline" },
        });
        engines.push(engine);
        return engine;
    };

    before(async function () {
        skipWithout(this, "pulumi");
        shared = await start();
    });
    after(() => Promise.all(engines.map((engine) => engine.close())));

    for (const page of pages()) {
        const programs = programsOf(page);
        if (programs.length === 0) continue;

        const tag = page === "README.md" ? "" : " @long";
        it(`are programs that make nodes (${page})${tag}`, async () => {
            const values = CONFIG.map((name) => [`mke:${name}`, `value-of-${name}`] as const);
            await shared.configure({
                ...Object.fromEntries(values),
                "mke:caSha256": "0".repeat(64),
                "mke:controller": "10.0.1.10",
                "mke:clusterId": "0b4a6a4c-5a0e-4d0c-9a3b-0f0e4f3b2a10",
                "mke:privateKey": newSshKey(),
            });
            for (const program of programs) {
                const nodes = program.match(/new (mke\.)?Mke\w+\(/g)?.length ?? 0;
                const addresses = distinctAddresses();
                const changes = await shared.preview(
                    asProgram(withoutNetwork(program), { "@pulumi/aws": { ec2: { Instance: addresses } } }),
                );
                assert.ok(nodes > 0 && (changes["create"] ?? 0) > nodes, program);
            }
        });
    }

    it("are commands that configure the quick start of a clone", async () => {
        const started = await start();
        const folder = (await started.shell("pwd")).stdout.trim();
        mkdirSync(join(folder, "home", ".ssh"), { recursive: true });
        writeFileSync(join(folder, "home", ".ssh", "id_ed25519"), newSshKey());
        const commands = (blocksOf("examples/README.md", /^console$/)[1] ?? "").replace(/^\$ /gm, "");
        const own = commands.replace(/^npm ci$/m, "").replace(/^pulumi up$/m, "");
        assert.equal(commands.split("\n").length, own.split("\n").length);
        assert.doesNotMatch(own, /npm|pulumi up/);
        const { status, stdout } = await started.shell(`set -e; unset PULUMI_STACK; HOME=${folder}/home\n${own}`);
        assert.equal(status, 0, stdout);
        // The engine of the tests has a stack of its own in this folder.
        copyFileSync(join(folder, "Pulumi.dev.yaml"), join(folder, "Pulumi.test.yaml"));
        const source = readFileSync(join(root, "examples/quickstart/index.ts"), "utf8");
        const changes = await started.preview(asProgram(source, {}));
        assert.equal(changes["create"], 2);
    });
});

/** A program that exports its kubeconfig queries its hosts even in a preview. The printed addresses must not be contacted. */
function withoutNetwork(program: string): string {
    return program.replace("openSsh: true", 'openSsh: { options: { ProxyCommand: "false" } }');
}

/** Instances of one program have addresses of their own: two nodes with one host would be refused. */
function distinctAddresses(): typeof Instance {
    let count = 0;
    return class extends Instance {
        override readonly privateIp = pulumi.output(`10.9.0.${(count += 1)}`);
    };
}
