// @sampled
/** A run makes k0s delete an object only if an edit removes it from a manifest, or drops the entry that created it. */
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { atNth, isHostChange, isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import {
    declaring,
    elect,
    followLabelAdvice,
    manifestPath,
    MANIFESTS,
    namespaces,
    writeManifest,
} from "../../world/engine/stack-files";
import { ALL, filesOn, preservedOn, REPLACED, START, withStacks } from "../../world/engine/stack-scenes";
import { RESOURCES } from "../../world/sim";

const SHOP = manifestPath("platform/shop");
const RELEASED = /warning.*platform\/shop.yaml is released from `files`, and stays with its objects/;
const ORIGINS = "pulumi-mke/manifests";
const SETTINGS = "apiVersion: v1\nkind: ConfigMap\nmetadata: { name: settings, namespace: default }\n";
const INVALID = `${namespaces("shop")}labels: [\n`;
/** Manifests that k0s applies, although they are not valid YAML. */
const REPEATED_KEY = `${namespaces("shop", "tools")}kind: Namespace\n`;
const JSON_STREAM = ["shop", "tools"]
    .map((name) => JSON.stringify({ apiVersion: "v1", kind: "Namespace", metadata: { name } }))
    .join("\n");
const NO_DNS = ["--disable-components=coredns"];

const withFile = (manifest: string, content: string) => ({ files: { [manifestPath(manifest)]: { content } } });

function annotationsOf({ sim }: Scene): Record<string, string> {
    return sim.cluster.store.get(RESOURCES.namespaces, "kube-system")?.metadata.annotations ?? {};
}

function deleteRecord({ sim }: Scene): void {
    sim.cluster.store.update(RESOURCES.namespaces, "kube-system", ({ metadata }) => {
        Reflect.deleteProperty(metadata.annotations ?? {}, ORIGINS);
    });
}

async function breakShop(scene: Scene): Promise<void> {
    await scene.up({ plane: declaring("platform/shop") });
    await scene.wait(5);
    await scene.up({ plane: withFile("platform/shop", INVALID) });
}

async function retire(scene: Scene, hosts: string): Promise<void> {
    writeManifest(scene.sim, ALL, "legacy/app");
    await scene.wait(5);
    for (const host of hosts.split(" ")) scene.sim.getHost(host).files.removeTree(`${MANIFESTS}/legacy`);
    await scene.wait(5);
}

async function forgetTools(scene: Scene): Promise<void> {
    writeManifest(scene.sim, ALL, "platform/shop");
    writeManifest(scene.sim, "c1", "platform/shop", namespaces("shop", "tools"));
    await scene.wait(5);
}

describeScenes("the objects of manifests", __filename, [
    withStacks("reverting the declaration of an administrator's manifest releases it", async (scene, stacks) => {
        writeManifest(scene.sim, ALL, "platform/shop");
        await scene.up({ plane: declaring("platform/shop") });
        await scene.preview();
        assert.match(scene.warnings, RELEASED);
        assert.doesNotMatch(scene.warnings, /warning: k0s DELETES/);
        await scene.up();
        assert.match(scene.warnings, RELEASED);
        assert.deepEqual([stacks.pruned, ALL.split(" ").flatMap((host) => filesOn(scene, host)).length], [[], 3]);
        assert.equal(annotationsOf(scene)[ORIGINS], undefined);
    }),
    withStacks("an adopted manifest is still released after an edit and new controllers", async (scene, stacks) => {
        writeManifest(scene.sim, ALL, "platform/shop", SETTINGS);
        await scene.up({ plane: withFile("platform/shop", SETTINGS) });
        await scene.up({ cp: REPLACED, plane: withFile("platform/shop", `# edited\n${SETTINGS}`) });
        await scene.up({ cp: REPLACED });
        assert.match(scene.warnings, RELEASED);
        assert.deepEqual(stacks.objectsOf("platform"), ["ConfigMap/settings"]);
    }),
    withStacks("a new manifest with an object that existed before is released", async (scene, stacks) => {
        scene.sim.cluster.store.create(RESOURCES.namespaces, { metadata: { name: "shop" } });
        await scene.up({ plane: declaring("platform/shop") });
        await scene.wait(5);
        await scene.up();
        assert.match(scene.warnings, RELEASED);
        assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop"]);
    }),
    withStacks(
        "a manifest that its entry created is deleted with a warning, also on new controllers",
        async (scene, stacks) => {
            const warning =
                /warning.*k0s DELETES the objects of platform\/shop.yaml.*\n +They include.*: Namespace shop$/m;
            await scene.up({ plane: withFile("platform/shop", `${namespaces("shop")}---\n${SETTINGS}`) });
            await scene.up({ cp: REPLACED, plane: withFile("platform/shop", `${namespaces("shop")}---\n${SETTINGS}`) });
            for (const preview of ["live", "offline"] as const) {
                await scene.preview({ cp: REPLACED, all: { preview } });
                assert.match(scene.log.join("\n"), warning);
            }
            await scene.up({ cp: REPLACED });
            assert.match(scene.log.join("\n"), warning);
            assert.deepEqual([stacks.objectsOf("platform"), annotationsOf(scene)[ORIGINS]], [[], undefined]);
        },
    ),
    withStacks("an entry without a record deletes its manifest only if no object holds data", async (scene, stacks) => {
        const files = { ...declaring("platform/shop").files, ...withFile("platform/settings", SETTINGS).files };
        await scene.up({ plane: { files } });
        deleteRecord(scene);
        await scene.up();
        assert.match(scene.warnings, /shop.yaml is released.*\s+an earlier release has written it/);
        assert.deepEqual([stacks.pruned, stacks.objectsOf("platform")], [["ConfigMap/settings"], ["Namespace/shop"]]);
    }),
    withStacks(
        "an edit that declares what an administrator has added makes the manifest theirs",
        async (scene, stacks) => {
            await scene.up({ plane: declaring("platform/shop") });
            writeManifest(scene.sim, ALL, "platform/shop", namespaces("shop", "tools"));
            await scene.wait(5);
            await scene.up({ plane: withFile("platform/shop", namespaces("shop", "tools")) });
            await scene.up();
            assert.deepEqual(stacks.pruned, []);
            assert.match(scene.warnings, RELEASED);
        },
    ),
    withStacks(
        "an invalid manifest keeps the objects of its last valid version from a move, and is released",
        async (scene, stacks) => {
            await breakShop(scene);
            assert.match(
                await scene.tryUp({ plane: declaring("apps/shop") }),
                /k0s would delete \d objects? in a move.*\s+Namespace shop$/m,
            );
            assert.deepEqual(stacks.pruned, []);
            await scene.up();
            assert.match(scene.warnings, /shop.yaml is released.*\s+it cannot be parsed/);
            writeManifest(scene.sim, ALL, "platform/shop");
        },
    ),
    withStacks("the revert of a new invalid manifest deletes it, which unblocks its stack", async (scene) => {
        await scene.up({ plane: withFile("platform/shop", INVALID) });
        await scene.up();
        assert.deepEqual(filesOn(scene, "c1"), []);
    }),
    ...Object.entries({ "a repeated key": REPEATED_KEY, "a stream of JSON": JSON_STREAM }).flatMap(([form, text]) => [
        withStacks(`the leader hands over its version of a manifest with ${form}`, async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "platform/shop");
            writeManifest(scene.sim, "c1", "platform/shop", text);
            await scene.wait(5);
            await scene.up({ cp: "c2 c3 c4" });
            await scene.wait(30);
            assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop", "Namespace/tools"]);
        }),
        withStacks(`a revert keeps the older namespace of a manifest with ${form}`, async (scene, stacks) => {
            scene.sim.cluster.store.create(RESOURCES.namespaces, { metadata: { name: "tools" } });
            await scene.up({ plane: withFile("platform/shop", text) });
            await scene.wait(5);
            await scene.up();
            await scene.wait(5);
            assert.match(scene.warnings, RELEASED);
            assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop", "Namespace/tools"]);
        }),
    ]),
    withStacks("an object moves to another stack's unreadable manifest only as advised", async (scene, stacks) => {
        await scene.up({ plane: declaring("platform/shop") });
        await scene.wait(5);
        const moved = { plane: withFile("apps/shop", JSON_STREAM) };
        const error = await scene.tryUp(moved);
        assert.match(error, /k0s would delete 1 object in a move/);
        followLabelAdvice(scene.sim, error);
        await scene.up(moved);
        assert.deepEqual(stacks.pruned, []);
    }),
    withStacks(
        "an invalid manifest without a record is released if its last valid version holds data",
        async (scene, stacks) => {
            await breakShop(scene);
            deleteRecord(scene);
            await scene.up();
            assert.deepEqual(stacks.pruned, []);
            assert.match(scene.warnings, RELEASED);
            writeManifest(scene.sim, ALL, "platform/shop");
        },
    ),
    withStacks("a removal reports the manifest whose last entry leaves with it", async (scene, stacks) => {
        await scene.up({ plane: declaring("platform/shop", "platform/tools") });
        await scene.up({ cp: "c1 c2 c4", plane: declaring("platform/tools") });
        assert.match(scene.warnings, RELEASED);
        assert.doesNotMatch(scene.warnings, /tools/);
        assert.deepEqual([stacks.pruned, filesOn(scene, "c4")], [[], ["shop.yaml", "tools.yaml"]]);
    }),
    withStacks(
        "a manifest that a dead controller's successor deletes is not reported as released",
        async (scene, stacks) => {
            await scene.up({ plane: declaring("platform/shop") });
            scene.sim.getHost("c3").powerOff();
            await scene.wait(400);
            await scene.up(
                { cp: "c1 c2 c3=c4" },
                { env: { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost("c3").address } },
            );
            assert.doesNotMatch(scene.warnings, /released/);
            assert.match(scene.warnings, /shop.yaml stays for now.*k0s DELETES/s);
            assert.deepEqual(stacks.pruned, ["Namespace/shop"]);
        },
    ),
    withStacks(
        "an adopted manifest survives a kill at each step of its edit and of its release",
        async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "platform/shop", SETTINGS);
            await scene.up({ plane: withFile("platform/shop", SETTINGS) });
            for (const plane of [withFile("platform/shop", `# edited\n${SETTINGS}`), {}]) {
                for (let step = 1; step <= 8; step += 1) {
                    const stop = scene.on(atNth(step, isHostChange, scene.kill));
                    await scene.tryUp({ plane });
                    stop();
                    await scene.wait(70);
                }
                await scene.up({ plane });
            }
            assert.deepEqual(stacks.objectsOf("platform"), ["ConfigMap/settings"]);
        },
    ),
    withStacks(
        "a move to another stack is refused before any change, until the labels are removed",
        async (scene, stacks) => {
            const content = `${namespaces("shop")}---\n${SETTINGS}`;
            await scene.up({ plane: withFile("platform/shop", content) });
            await scene.wait(5);
            const moved = { plane: withFile("apps/shop", content) };
            const errors = await scene.tryUp(moved);
            assert.match(
                errors,
                /k0s would delete \d objects? in a move.*\s+Namespace shop, ConfigMap default\/settings$/m,
            );
            assert.deepEqual(
                ALL.split(" ").flatMap((host) => filesOn(scene, host, "apps")),
                [],
            );
            assert.ok(followLabelAdvice(scene.sim, errors) >= 2);
            await scene.up(moved);
            await scene.wait(5);
            assert.deepEqual(
                [stacks.pruned, filesOn(scene, "c1"), filesOn(scene, "c1", "apps")],
                [[], [], ["shop.yaml"]],
            );
            assert.doesNotMatch(scene.warnings, /DELETES|released/);
        },
    ),
    withStacks("one refusal has the commands for the objects of all stacks", async (scene, stacks) => {
        await scene.up({ plane: declaring("platform/shop", "ops/tools") });
        await scene.wait(5);
        const moved = { plane: declaring("apps/shop", "apps/tools") };
        followLabelAdvice(scene.sim, await scene.tryUp(moved));
        await scene.up(moved);
        assert.deepEqual(stacks.pruned, []);
    }),
    withStacks("an edit that moves one object to another stack is refused", async (scene, stacks) => {
        await scene.up({ plane: withFile("platform/shop", namespaces("shop", "tools")) });
        await scene.wait(5);
        const errors = await scene.tryUp({ plane: declaring("platform/shop", "apps/tools") });
        assert.match(errors, /k0s would delete \d objects? in a move.*\s+Namespace tools$/m);
        assert.deepEqual(stacks.pruned, []);
    }),
    withStacks(
        "renaming an adopted manifest within its stack leaves one file, without a warning",
        async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "platform/shop");
            await scene.up({ plane: declaring("platform/shop") });
            const renamed = { plane: withFile("platform/store", namespaces("shop")) };
            await scene.preview({ ...renamed, all: { preview: "offline" } });
            assert.doesNotMatch(scene.warnings, /DELETES/);
            await scene.up(renamed);
            assert.doesNotMatch(scene.warnings, /DELETES|released/);
            assert.deepEqual([stacks.pruned, filesOn(scene, "c2")], [[], ["store.yaml"]]);
        },
    ),
    withStacks("an entry moves to a controller that the same commit adds", async (scene, stacks) => {
        await scene.up({ per: { c1: declaring("platform/shop") } });
        await scene.wait(5);
        await scene.up({ cp: "c1 c2 c3 c4", per: { c4: declaring("platform/shop") } }, { targets: ["c1"] });
        await scene.up({ cp: "c1 c2 c3 c4", per: { c4: declaring("platform/shop") } });
        assert.deepEqual([stacks.pruned, filesOn(scene, "c4")], [[], ["shop.yaml"]]);
    }),
    withStacks(
        "new controllers inherit the manifest of a disabled component",
        async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "coredns/coredns");
            writeManifest(scene.sim, ALL, "coredns/hosts");
            await scene.up({ cp: REPLACED });
            assert.deepEqual([stacks.pruned, filesOn(scene, "c6", "coredns")], [[], ["coredns.yaml", "hosts.yaml"]]);
            assert.ok(preservedOn(scene, "c1").includes(manifestPath("coredns/coredns")));
        },
        { ...START, installedWith: { c1: NO_DNS, c2: NO_DNS, c3: NO_DNS } },
    ),
    withStacks(
        "the leader's removal replaces and preserves the copies that lack a live object",
        async (scene, stacks) => {
            await forgetTools(scene);
            await scene.up({ cp: "c2 c3" });
            await scene.wait(10);
            assert.deepEqual([stacks.pruned, preservedOn(scene, "c2"), preservedOn(scene, "c3")], [[], [SHOP], [SHOP]]);
        },
    ),
    withStacks("an administrator's edit is released although the leader that had it is gone", async (scene, stacks) => {
        await scene.up({ plane: declaring("platform/shop") });
        writeManifest(scene.sim, "c1", "platform/shop", namespaces("shop", "tools"));
        await scene.wait(5);
        await scene.up({ cp: "c2 c3", plane: declaring("platform/shop") });
        await scene.up({ cp: "c2 c3" });
        assert.deepEqual(stacks.pruned, []);
        assert.match(scene.warnings, RELEASED);
    }),
    withStacks("a healthy leader stays until its manifests are handed over", async (scene, stacks) => {
        await forgetTools(scene);
        const { failingScripts } = scene.sim.getHost("c3");
        failingScripts.set("move-tree", "mv: No space left on device");
        assert.match(await scene.tryUp({ cp: "c2 c3" }), /No space left on device/);
        assert.deepEqual([scene.erased, scene.usable], [[], ["c1", "c2", "c3"]]);
        failingScripts.clear();
        await scene.up({ cp: "c2 c3" });
        await scene.wait(10);
        assert.deepEqual([scene.erased, stacks.pruned], [["c1"], []]);
    }),
    ...[25, 36_000].map((seconds) =>
        withStacks(
            `a leaving leader waits up to a minute for a controller that is down for ${seconds} s`,
            async (scene, stacks) => {
                await forgetTools(scene);
                const c3 = scene.sim.getHost("c3");
                scene.once(isScript("backup"), () => {
                    c3.powerOff();
                    scene.sim.world.clock.after(seconds, () => c3.powerOn());
                });
                const errors = await scene.tryUp({ cp: "c2 c3" });
                if (seconds > 60) {
                    assert.match(errors, /quorum/);
                    c3.powerOn();
                    await scene.wait();
                    await scene.up({ cp: "c2 c3" });
                } else assert.equal(errors, "");
                elect(scene.sim, "c3");
                await scene.wait(10);
                assert.deepEqual([scene.erased, stacks.pruned], [["c1"], []]);
            },
        ),
    ),
    withStacks("the leader's restart only warns of a copy that lacks a live object", async (scene) => {
        await forgetTools(scene);
        const restart = { per: { c1: { restartTriggers: ["again"] } } };
        await scene.preview(restart);
        assert.match(scene.warnings, /k0s may elect \S+ during this restart, and would then delete Namespace tools/);
        // `files` would not overwrite the other versions, and the restart would not wait for them.
        assert.match(scene.warnings, /^Before the restart, copy platform\/shop.yaml from this controller to \S+\.$/m);
        writeManifest(scene.sim, "c2", "platform/shop", namespaces("shop", "tools"));
        await scene.up(restart);
        assert.equal(scene.warnings.match(/k0s may elect/g)?.length, 1);
        assert.equal(scene.sim.getHost("c3").files.text(SHOP), namespaces("shop"));
        writeManifest(scene.sim, "c3", "platform/shop", namespaces("shop", "tools"));
    }),
    withStacks("a retired stack ends with its last controller, and is preserved", async (scene) => {
        await retire(scene, "c1 c2");
        await scene.up({ cp: "c1 c2 c3=c4" });
        assert.match(scene.warnings, /leader lacks legacy\/app.yaml, and no object of that stack exists/);
        assert.deepEqual(
            ["c1", "c2", "c4"].flatMap((host) => filesOn(scene, host, "legacy")),
            [],
        );
        assert.deepEqual(preservedOn(scene, "c3"), [manifestPath("legacy/app")]);
    }),
    withStacks("the election after the leader's removal does not revive a retired stack", async (scene, stacks) => {
        await retire(scene, "c1");
        await scene.up({ cp: "c2 c3" });
        elect(scene.sim, "c3");
        await scene.wait(10);
        assert.deepEqual([stacks.objectsOf("legacy"), preservedOn(scene, "c3")], [[], [manifestPath("legacy/app")]]);
    }),
]);
