/** An edit that raises `k0s.version` upgrades the cluster, and nothing else does. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { hostsFromFile, MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { describeScenes } from "../../world/engine/describe-scenes";
import { type Matcher, serviceActionOf } from "../../world/engine/events";
import { joinManually } from "../../world/engine/manual-changes";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { K0S_VERSION, RESOURCES } from "../../world/sim";
import { hostEntry, SimMke } from "../../world/sim/mke";
import { fakeK0sBinary, K0S_PATH, versionOfBinary } from "../../world/sim/model/k0s-binary";
import { publishRelease } from "../../world/sim/release";

const [OLD, PATCH, MINOR] = [K0S_VERSION, "v1.36.4+k0s.0", "v1.37.1+k0s.0"];
const at = (version: string): { readonly k0s: { readonly version: string } } => ({ k0s: { version } });
const SMALL = { cp: "c1", role: "controller", pools: { pool: "w1 w2" }, plane: at(OLD) } as const;
const THREE = { ...SMALL, cp: "c1 c2 c3" } as const;

/** The edit of the control plane's version. */
function raise({ sim }: Scene, version = PATCH): Pick<SceneProgram, "plane"> {
    publishRelease(sim, version);
    return { plane: at(version) };
}

function versionsOf({ sim }: Scene, hosts: string): (string | undefined)[] {
    return hosts.split(" ").map((name) => versionOfBinary(sim.getHost(name).files.read(K0S_PATH)));
}

function restartOf(host: string): Matcher {
    return (event) => event.host === host && serviceActionOf(event) === "restart";
}

function bundleOf(version: string): { readonly files: Record<string, { readonly content: string }> } {
    const content = `quay.io/k0sproject/kube-proxy:${version.replace(/\+.*/, "")}`;
    return { files: { "/var/lib/k0s/images/bundle.tar": { content } } };
}

async function withFile(content: Buffer | string, use: (path: string) => Promise<void>): Promise<void> {
    const directory = mkdtempSync(`${tmpdir()}/one-version-`);
    writeFileSync(`${directory}/file`, content);
    await use(`${directory}/file`).finally(() => rmSync(directory, { recursive: true }));
}

/** Plain resources, the workers first. */
function workersFirst(version: string): Pick<SceneProgram, "declare"> {
    return {
        declare({ connection = {}, timeouts = {} }, hosts) {
            const shared = { connection, timeouts, cluster: { controllers: Object.values(hosts("cp")) } };
            const controller = { ...shared, ...at(version), role: "controller" } as const;
            return [
                ...Object.entries(hosts("pool")).map(
                    ([key, host]) => new MkeWorkerNode(`w-${key}`, { ...shared, host }),
                ),
                ...Object.entries(hosts("cp")).map(
                    ([key, host]) => new MkeControllerNode(`c-${key}`, { ...controller, host }),
                ),
            ];
        },
    };
}

describeScenes("one version for the cluster", __filename, [
    {
        title: "a raised version with a local binary upgrades every node, and the preview names each restart",
        start: SMALL,
        play: (scene) =>
            withFile(fakeK0sBinary(MINOR), async (localPath) => {
                const edit = { plane: { k0s: { version: MINOR, localPath } } };
                assert.equal(await scene.preview(edit), "");
                assert.equal(scene.log.filter((line) => /Effect: .*upgraded from/.test(line)).length, 3);
                await scene.up(edit);
                assert.deepEqual(versionsOf(scene, "c1 w1 w2"), [MINOR, MINOR, MINOR]);
                assert.doesNotMatch(scene.warnings, /behind|deferred/);
                await scene.up(edit, { expectNoChanges: true });

                await scene.up();
                assert.match(scene.warnings, /the node stays on v1\.37\.1.*\n.*cannot be downgraded/);
                assert.deepEqual(versionsOf(scene, "c1 w1 w2"), [MINOR, MINOR, MINOR]);
            }),
    },
    {
        title: "plain workers follow without a dependency",
        start: { ...THREE, plain: true },
        async play(scene) {
            await scene.up(raise(scene), { parallel: 4 });
            assert.deepEqual(versionsOf(scene, "c3 w1 w2"), [PATCH, PATCH, PATCH]);
            await scene.up(raise(scene), { expectNoChanges: true });
        },
    },
    {
        title: "workers that Pulumi plans before the controllers follow in the same run",
        start: { ...THREE, ...workersFirst(OLD) },
        async play(scene) {
            raise(scene);
            assert.equal(await scene.preview(workersFirst(PATCH)), "");
            assert.match(scene.log.join("\n"), /^w-n2: it follows the controllers' upgrade\. Effect: .*upgraded/m);
            await scene.up(workersFirst(PATCH), { parallel: 1 });
            assert.deepEqual(versionsOf(scene, "c3 w1 w2"), [PATCH, PATCH, PATCH]);
            await scene.up(workersFirst(PATCH), { expectNoChanges: true });
        },
    },
    {
        title: "waiting workers leave the controllers their slots, in any order of calls @long",
        start: { ...THREE, plain: true, pools: { pool: "w1 w2 w3 w4 w5 w6" } },
        async play(scene) {
            scene.stack.shuffleCalls(3);
            await scene.up(raise(scene), { parallel: 2 });
            assert.deepEqual(new Set(versionsOf(scene, "c1 c2 c3 w1 w2 w3 w4 w5 w6")), new Set([PATCH]));
        },
    },
    {
        title: "a later run finishes the workers after a kill",
        start: { ...THREE, ...workersFirst(OLD) },
        async play(scene) {
            raise(scene);
            await scene.up(workersFirst(PATCH), { excludes: ["w-n1", "w-n2"] });
            assert.match(scene.warnings, /workers stay behind.*\n.*w1, w2: not part of this run/);
            scene.once(restartOf("w1"), scene.kill);
            await scene.tryUp(workersFirst(PATCH));
            await scene.up(workersFirst(PATCH));
            assert.deepEqual(
                [versionsOf(scene, "w1 w2"), scene.usable],
                [
                    [PATCH, PATCH],
                    ["w1", "w2"],
                ],
            );
        },
    },
    {
        title: "the workers follow although a kill has lost the controller's result, and a refresh has stored its version",
        start: { ...SMALL, ...workersFirst(OLD) },
        async play(scene) {
            raise(scene);
            scene.once(restartOf("w1"), scene.kill);
            await scene.tryUp(workersFirst(PATCH));
            await scene.wait(100);
            await scene.up(workersFirst(PATCH), { refresh: true });
            assert.deepEqual(versionsOf(scene, "c1 w1 w2"), [PATCH, PATCH, PATCH]);
        },
    },
    {
        title: "a revert stops the workers that have yet to follow, and raising the version again resumes them",
        start: { ...SMALL, ...workersFirst(OLD) },
        async play(scene) {
            raise(scene);
            await scene.up(workersFirst(PATCH), { excludes: ["w-n2"] });
            await scene.up();
            assert.deepEqual(versionsOf(scene, "c1 w1 w2"), [PATCH, PATCH, OLD]);
            await scene.up({}, { expectNoChanges: true });

            assert.equal(await scene.preview(workersFirst(PATCH)), "");
            assert.match(scene.log.join("\n"), /^w-n2: it follows the controllers' upgrade/m);
            await scene.up(workersFirst(PATCH));
            assert.deepEqual(versionsOf(scene, "w2"), [PATCH]);
        },
    },
    {
        title: "an offline preview announces nothing once an `up` has stored the version of a worker that came first",
        start: { ...SMALL, pools: { pool: "w1" }, ...workersFirst(OLD) },
        async play(scene) {
            const offline = { env: { PULUMI_MKE_PREVIEW: "offline" } };
            raise(scene);
            await scene.up(workersFirst(PATCH), offline);
            scene.once(restartOf("w1"), () => assert.fail("w1 was restarted again"));
            await scene.up(workersFirst(PATCH), offline);
            assert.equal(await scene.preview(workersFirst(PATCH), offline), "");
            assert.deepEqual(scene.outcomes, []);
        },
    },
    {
        title: "a revert rolls back the controller whose upgrade was killed, and moves no worker",
        start: SMALL,
        async play(scene) {
            scene.once(restartOf("c1"), scene.kill);
            await scene.tryUp(raise(scene));
            await scene.wait(60);
            await scene.up();
            assert.deepEqual(versionsOf(scene, "c1 w1 w2"), [OLD, OLD, OLD]);
        },
    },
    {
        title: "one warning names the workers that stay behind, and its advice upgrades them",
        start: {
            ...SMALL,
            role: "controller+worker",
            pools: { pool: "w1 w2 w3 w4" },
            all: bundleOf(OLD),
            per: { w3: { upgrade: "never" } },
        },
        async play(scene) {
            const { sim } = scene;
            Object.assign(sim.getHost("w2").options, { arch: "arm64" });
            joinManually(sim.getHost("w5"), sim);
            await scene.wait(60);
            sim.cluster.store.update(RESOURCES.nodes, "w5", ({ metadata }) => {
                metadata.annotations = { ...metadata.annotations, "pulumi-mke/owner": "org/other/prod/w5" };
            });
            const plane = { ...raise(scene).plane, ...bundleOf(PATCH) };
            const edit = { plane, per: { w3: { upgrade: "never" }, w4: bundleOf(PATCH) } } as const;
            assert.equal(await scene.preview(edit), "");
            await scene.up(edit);
            assert.deepEqual(versionsOf(scene, "c1 w1 w2 w3 w4"), [PATCH, OLD, OLD, OLD, PATCH]);
            const warnings = scene.log.filter((line) => line.includes("workers stay behind"));
            assert.equal(warnings.length, 1);
            for (const reason of [/w1: the images/, /w2: .*not for arm64/, /w3: .*"never"/, /w5: .*org\/other\/prod/])
                assert.match(warnings.join(), reason);
            await scene.up(edit, { expectNoChanges: true });

            Object.assign(sim.getHost("w2").options, { arch: "amd64" });
            await scene.up({ plane, all: bundleOf(PATCH), per: { w2: at(PATCH) } });
            assert.deepEqual(versionsOf(scene, "w1 w2 w3"), [PATCH, PATCH, PATCH]);
        },
    },
    {
        title: "a version that was only stored, or that a worker's adoption finds, upgrades nothing",
        start: { ...SMALL, pools: { pool: "w1" } },
        remainingDrift: /which no node runs/,
        async play(scene) {
            await scene.up({ plane: { ...raise(scene).plane, upgrade: "never" } });
            await scene.up(raise(scene));
            assert.deepEqual(versionsOf(scene, "c1 w1"), [OLD, OLD]);

            scene.sim.addJoinedNode("w2", "worker", {});
            await scene.up(raise(scene, "v1.36.5+k0s.0"));
            const adoption = { ...raise(scene, "v1.36.5+k0s.0"), pools: { pool: "w1 w2" } };
            await scene.up(adoption);
            await scene.up(adoption, { expectNoChanges: true });
            assert.deepEqual(versionsOf(scene, "w1 w2"), ["v1.36.5+k0s.0", OLD]);
        },
    },
    {
        title: "MKE is not upgraded",
        start: { ...SMALL, role: "controller+worker", pools: { pool: "w1" } },
        remainingDrift: /which no node runs/,
        async play(scene) {
            new SimMke(
                scene.sim.cluster,
                ["c1", "w1"].map((name) => hostEntry(scene.sim.getHost(name).address)),
            );
            await scene.wait(30);
            await scene.up(raise(scene));
            assert.match(scene.warnings, /the node stays on/);
            assert.deepEqual(versionsOf(scene, "c1 w1"), [OLD, OLD]);
        },
    },
    {
        title: "a version from a k0sctl file upgrades nothing",
        start: { plain: true, cp: "c1", role: "controller", plane: at(OLD) },
        remainingDrift: /which no node runs/,
        play(scene) {
            const host = scene.sim.getHost("c1").address;
            const spec = { hosts: [{ role: "controller", ssh: { address: host } }], k0s: { version: PATCH } };
            const file = JSON.stringify({ apiVersion: "k0sctl.k0sproject.io/v1beta1", kind: "Cluster", spec });
            raise(scene);
            return withFile(file, async (path) => {
                await scene.up({
                    declare: ({ connection = {}, timeouts = {} }) =>
                        hostsFromFile(path).controllers.map(
                            ({ name: _, ...args }) =>
                                new MkeControllerNode("c1", {
                                    ...args,
                                    cluster: { controllers: [host] },
                                    connection,
                                    timeouts,
                                }),
                        ),
                });
                assert.match(scene.warnings, /k0s\.version is now v1\.36\.4\S+ but the node stays on/);
                assert.deepEqual(versionsOf(scene, "c1"), [OLD]);
            });
        },
    },
    {
        title: "a commit that raises the version and the image upgrades by replacement, and its revert is refused @long",
        start: { ...THREE, pools: { pool: "w1" } },
        async play(scene) {
            await scene.up({ ...raise(scene, MINOR), cp: "c4 c5 c6", pools: { pool: "w2" } });
            assert.deepEqual(versionsOf(scene, "c4 c5 c6 w2"), [MINOR, MINOR, MINOR, MINOR]);
            const erased = scene.erased;
            assert.match(await scene.preview({ all: { preview: "offline" } }), /must join with the cluster's version/);
            assert.match(await scene.tryUp(), /must join with the cluster's version/);
            assert.deepEqual(scene.erased, erased);
        },
    },
]);
