// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { atNth, isHostChange, isScript } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import { declaring, manifestPath, MANIFESTS, namespaces, writeManifest } from "../../world/engine/stack-files";
import { ALL, filesOn, preservedOn, REPLACED, START, withStacks } from "../../world/engine/stack-scenes";
import { STACK_LABEL } from "../../world/sim/k0s/stacks";
import { RESOURCES } from "../../world/sim/model/store";

const SHOP = manifestPath("platform/shop");
const SECRET = "apiVersion: v1\nkind: Secret\nmetadata: { name: key, namespace: shop }\nstringData: { key: hunter2 }\n";

function leave({ sim }: Scene, name: string): void {
    sim.cluster.store.create(RESOURCES.namespaces, { metadata: { name, labels: { [STACK_LABEL]: "platform" } } });
}

const withShop = (content: string) => ({ files: { [SHOP]: { content } } });

describeScenes("manifests", __filename, [
    withStacks(
        "a replacement keeps an administrator's stack, and a later `files` entry deletes nothing",
        async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "platform/shop", `${namespaces("shop")}---\n${SECRET}`);
            writeManifest(scene.sim, ALL, "helm/mine");
            writeManifest(scene.sim, ALL, "helm/0_helm_extension_chart");
            writeManifest(scene.sim, ALL, "coredns/coredns");
            await scene.up({ cp: REPLACED });
            assert.doesNotMatch(scene.warnings, /manifest|stack/);
            assert.doesNotMatch(JSON.stringify([scene.log, [...scene.stack.state]]), /hunter2/);
            assert.deepEqual(
                ["platform", "helm", "coredns"].map((stack) => filesOn(scene, "c6", stack)),
                [["shop.yaml"], ["mine.yaml"], []],
            );
            assert.deepEqual(preservedOn(scene, "c1"), [manifestPath("helm/mine"), SHOP]);
            await scene.up({ cp: REPLACED, plane: declaring("platform/tools") });
            assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop", "Namespace/tools", "Secret/key"]);
            assert.deepEqual(stacks.pruned, []);
        },
    ),
    withStacks("controllers with new names get a stack that only one departing controller has", async (scene) => {
        leave(scene, "shop");
        writeManifest(scene.sim, "c3", "platform/shop");
        await scene.up({ cp: "c4 c5 c6" });
        assert.deepEqual(
            ["c4", "c5", "c6"].flatMap((host) => filesOn(scene, host)),
            Array(3).fill("shop.yaml"),
        );
        assert.doesNotMatch(scene.warnings, /manifest|stack/);
    }),
    withStacks("a controller that leaves hands over the stack that only it has", async (scene) => {
        leave(scene, "shop");
        writeManifest(scene.sim, "c3", "platform/shop");
        await scene.up({ cp: "c1 c2" });
        assert.deepEqual(
            ["c1", "c2"].flatMap((host) => filesOn(scene, host)),
            ["shop.yaml"],
        );
    }),
    withStacks("departing controllers complete the copy of a successor that joined earlier", async (scene, stacks) => {
        writeManifest(scene.sim, ALL, "platform/shop");
        await scene.up({ cp: "c1 c2 c3 c4" });
        writeManifest(scene.sim, ALL, "platform/late");
        await scene.wait(10);
        await scene.up({ cp: "c4" });
        await scene.wait(10);
        assert.deepEqual([filesOn(scene, "c4"), stacks.pruned], [["late.yaml", "shop.yaml"], []]);
    }),
    withStacks("a replacement renames a declared manifest without deleting its objects", async (scene, stacks) => {
        const named = (name: string) => ({ files: { [manifestPath(name)]: { content: namespaces("shop") } } });
        await scene.up({ plane: named("platform/a") });
        await scene.wait(10);
        await scene.up({ cp: REPLACED, plane: named("platform/b") });
        assert.deepEqual([filesOn(scene, "c4"), stacks.pruned], [["b.yaml"], []]);
    }),
    withStacks("an edit with `--target` reaches the controllers that could prune its new object", async (scene) => {
        await scene.up({ plane: withShop(namespaces("shop")) });
        const edited = namespaces("shop", "billing");
        await scene.up({ plane: withShop(edited) }, { targets: ["c1"] });
        assert.equal(scene.sim.getHost("c3").files.text(SHOP), edited);
        await scene.up({ plane: withShop(edited) });
    }),
    withStacks("the preview announces no deletion of a manifest that moves with `dataDir`", async (scene) => {
        const plane = declaring("platform/tools");
        await scene.up({ plane });
        const files = { "/data/k0s/manifests/platform/tools.yaml": { content: namespaces("tools") } };
        await scene.preview({ cp: "c1=c4 c2 c3", plane, per: { c4: { dataDir: "/data/k0s", files } } });
        assert.match(scene.log.join("\n"), /will be replaced/);
        assert.doesNotMatch(scene.log.join("\n"), /DELETES/);
    }),
    withStacks(
        "a joiner takes the leader's copy of a stack that differs, keeps its own file, and warns",
        async (scene) => {
            writeManifest(scene.sim, ALL, "platform/shop");
            writeManifest(scene.sim, "c1", "platform/billing");
            writeManifest(scene.sim, "c4", "platform/shop", `# from the image\n${namespaces("shop")}`);
            await scene.refresh();
            assert.equal(
                scene.warnings.match(/manifests differ.*\s+platform\/billing.yaml is missing on \S+ and /g)?.length,
                1,
            );
            await scene.up({ cp: "c1 c2 c3=c4" });
            assert.match(scene.warnings, /manifests differ/);
            assert.deepEqual(filesOn(scene, "c4"), ["billing.yaml", "shop.yaml"]);
            assert.match(scene.sim.getHost("c4").files.text(SHOP) ?? "", /from the image/);
            writeManifest(scene.sim, "c2", "platform/billing");
            writeManifest(scene.sim, "c4", "platform/shop");
            await scene.refresh();
            assert.doesNotMatch(scene.warnings, /manifests/);
        },
    ),
    withStacks("a joiner gets no copy of a stack if none has all live objects", async (scene) => {
        leave(scene, "billing");
        writeManifest(scene.sim, "c2", "platform/shop");
        await scene.up({ cp: "c1 c2=c4 c3" });
        assert.match(
            scene.warnings,
            /no controller's copy of the stack platform has Namespace billing, so it is not copied/,
        );
        assert.deepEqual(filesOn(scene, "c4"), []);
    }),
    withStacks(
        "a joiner whose own manifest would prune is refused until the object is declared",
        async (scene, stacks) => {
            leave(scene, "shop");
            const cp = "c1 c2 c3=c4";
            const refused = { cp, per: { c4: declaring("platform/tools") } };
            await scene.preview(refused);
            assert.match(scene.warnings, /k0s would delete 1 object, which .*\s+Namespace shop/);
            assert.match(
                await scene.tryUp(refused),
                /k0s would delete 1 object, which .*\s+Namespace shop[^]*Add those objects[^]*#configuration-files/,
            );
            assert.deepEqual([filesOn(scene, "c4"), scene.erased], [[], []]);
            await scene.up({ cp, per: { c4: declaring("platform/tools", "platform/shop") } });
            assert.deepEqual([scene.erased, stacks.pruned], [["c3"], []]);
        },
    ),
    withStacks(
        "an update whose manifest would prune is refused until the object's label is removed",
        async (scene, stacks) => {
            leave(scene, "shop");
            const { store } = scene.sim.cluster;
            const metadata = { name: "owned", labels: { [STACK_LABEL]: "platform" }, ownerReferences: [{ name: "x" }] };
            store.create(RESOURCES.namespaces, { metadata });
            const program = { plane: declaring("platform/tools") };
            assert.match(
                await scene.tryUp(program),
                /would delete 1 object, which .*\s+Namespace shop\n[^]*kubectl label/,
            );
            store.update(RESOURCES.namespaces, "shop", (object) => (object.metadata.labels = {}));
            await scene.up(program);
            assert.deepEqual([stacks.objectsOf("platform"), stacks.pruned], [["Namespace/tools"], []]);
        },
    ),
    withStacks("a dead controller that alone had a stack is replaced", async (scene, stacks) => {
        writeManifest(scene.sim, "c1", "platform/shop");
        await scene.wait(5);
        scene.sim.getHost("c1").powerOff();
        await scene.wait();
        await scene.up({ cp: "c1=c4 c2 c3", plane: { onUnreachable: "remove-from-cluster" } });
        assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop"]);
    }),
    withStacks(
        "a first `files` entry brings the rest of its stack, and reaches the controllers that have the stack",
        async (scene, stacks) => {
            writeManifest(scene.sim, "c1", "platform/shop");
            await scene.up({ per: { c2: declaring("platform/tools") } });
            const both = ["shop.yaml", "tools.yaml"];
            assert.deepEqual(
                ["c1", "c2", "c3"].map((host) => filesOn(scene, host)),
                [both, both, []],
            );
            assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/shop", "Namespace/tools"]);
        },
    ),
    withStacks("objects move between files although the update is killed at each step", async (scene, stacks) => {
        const files = (a: string[], b: string[]) => ({
            plane: {
                files: {
                    [manifestPath("platform/a")]: { content: namespaces(...a) },
                    [manifestPath("platform/b")]: { content: namespaces(...b) },
                },
            },
        });
        leave(scene, "x");
        leave(scene, "y");
        for (const program of [files(["x"], ["y"]), files(["y"], ["x"])]) {
            for (let step = 1, isKilled = true; isKilled; step += 2) {
                isKilled = false;
                const stop = scene.on(
                    atNth(step, isHostChange, () => {
                        isKilled = true;
                        scene.kill();
                    }),
                );
                await scene.tryUp(program);
                stop();
                await scene.wait(70);
                assert.deepEqual([stacks.pruned, stacks.endangered], [[], []]);
            }
            await scene.up(program);
        }
        assert.equal(scene.sim.getHost("c3").files.text(manifestPath("platform/a")), namespaces("y"));
    }),
    withStacks("a join that is killed after its copy gets the current manifests in the next run", async (scene) => {
        writeManifest(scene.sim, ALL, "platform/shop");
        scene.once(isScript("move-tree"), () => scene.once(isHostChange, scene.kill));
        await scene.tryUp({ cp: "c1 c2 c3=c4" });
        writeManifest(scene.sim, ALL, "platform/shop", namespaces("shop", "billing"));
        await scene.wait();
        await scene.up({ cp: "c1 c2 c3=c4" });
        assert.equal(scene.sim.getHost("c4").files.text(SHOP), namespaces("shop", "billing"));
    }),
    withStacks(
        "a manifest stays until its last `files` entry is dropped, and the preview announces that",
        async (scene, stacks) => {
            await scene.up({ plane: declaring("platform/shop", "platform/tools") });
            const [shop, both] = [declaring("platform/shop"), declaring("platform/shop", "platform/tools")];
            await scene.up({ per: { c1: shop, c2: both, c3: shop } });
            assert.deepEqual([stacks.pruned, stacks.endangered], [[], []]);
            await scene.preview({ plane: shop });
            assert.match(scene.log.join("\n"), /c2: .*Effect: .*k0s DELETES the objects of platform\/tools.yaml/);
            await scene.up({ plane: shop });
            assert.deepEqual([stacks.pruned, filesOn(scene, "c1")], [["Namespace/tools"], ["shop.yaml"]]);
            await scene.up();
            assert.deepEqual(stacks.objectsOf("platform"), []);
            for (const host of ALL.split(" "))
                assert.ok(!scene.sim.getHost(host).files.exists(`${MANIFESTS}/platform`));
        },
    ),
    withStacks(
        "the copy of a manifest that only another controller declares follows its edits",
        async (scene, stacks) => {
            const cp = "c1 c2 c3=c4";
            await scene.up({ per: { c1: declaring("platform/shop") } });
            await scene.up({ cp, per: { c1: declaring("platform/shop") } });
            await scene.up({ cp, per: { c1: withShop(namespaces("shop", "billing")) } });
            assert.equal(scene.sim.getHost("c4").files.text(SHOP), namespaces("shop", "billing"));
            await scene.up({ cp });
            assert.deepEqual([filesOn(scene, "c4"), stacks.objectsOf("platform")], [[], []]);
        },
    ),
    withStacks(
        "a replacement that drops a manifest announces it, and copies it to no successor",
        async (scene, stacks) => {
            await scene.up({ plane: declaring("platform/shop", "platform/tools") });
            const program = { cp: REPLACED, plane: declaring("platform/shop") };
            await scene.preview(program);
            assert.match(scene.log.join("\n"), /will be replaced.*k0s DELETES the objects of platform\/tools.yaml/);
            await scene.up(program);
            assert.deepEqual(
                ["c4", "c5", "c6"].flatMap((host) => filesOn(scene, host)),
                Array(3).fill("shop.yaml"),
            );
            assert.deepEqual([stacks.pruned, preservedOn(scene, "c1").includes(SHOP)], [["Namespace/tools"], false]);
            assert.match(scene.warnings, /k0s DELETES the objects of platform\/tools.yaml/);
            assert.doesNotMatch(scene.warnings, /manifest|stack/);
        },
    ),
    withStacks(
        "a replacement on the same machine keeps the stack that only that controller has",
        async (scene, stacks) => {
            writeManifest(scene.sim, "c1", "platform/shop");
            await scene.up({ per: { c1: { ...declaring("platform/tools"), triggers: ["first"] } } });
            await scene.up({ per: { c1: { ...declaring("platform/tools"), triggers: ["again"] } } });
            assert.deepEqual(
                [scene.erased, filesOn(scene, "c1"), stacks.pruned],
                [["c1"], ["shop.yaml", "tools.yaml"], []],
            );
        },
    ),
    withStacks(
        "`files` edits an administrator's manifest after declaring it, and an inherited one at once",
        async (scene, stacks) => {
            writeManifest(scene.sim, ALL, "platform/shop");
            const cp = "c1 c2 c3=c4";
            const edited = withShop(namespaces("shop", "billing"));
            await scene.up({ cp });
            const errors = await scene.tryUp({ cp, per: { c1: edited } });
            assert.match(errors, /would overwrite[^]*Declare each file with the content that it has/);
            assert.doesNotMatch(errors, /remove/i);
            await scene.up({ cp, per: { c1: declaring("platform/shop"), c2: declaring("platform/shop") } });
            await scene.up({ cp, plane: edited });
            assert.deepEqual(stacks.objectsOf("platform"), ["Namespace/billing", "Namespace/shop"]);
            assert.deepEqual(
                ["c1", "c2", "c4"].flatMap((host) => preservedOn(scene, host)),
                [SHOP, SHOP, SHOP],
            );
        },
    ),
    withStacks("`files` does not replace an inherited manifest that an administrator has edited", async (scene) => {
        writeManifest(scene.sim, ALL, "platform/shop");
        const cp = "c1 c2 c3=c4";
        await scene.up({ cp });
        writeManifest(scene.sim, "c4", "platform/shop", `# edited\n${namespaces("shop")}`);
        assert.match(
            await scene.tryUp({ cp, per: { c4: withShop(namespaces("shop", "billing")) } }),
            /would overwrite/,
        );
    }),
    {
        title: "`files` edits a worker's drop-in that it has found identical, and keeps a copy",
        start: { ...START, cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const path = "/etc/k0s/containerd.d/mine.toml";
            const declare = (content: string) => scene.up({ per: { w1: { files: { [path]: { content } } } } });
            scene.sim.getHost("w1").files.write(path, "# old\n");
            await declare("# old\n");
            await declare("# new\n");
            assert.deepEqual([scene.sim.getHost("w1").files.text(path), preservedOn(scene, "w1")], ["# new\n", [path]]);
            assert.match(scene.log.join("\n"), /preserved in .*mine.toml/);
        },
    },
]);
