import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { afterEach, describe, it } from "mocha";
import { sendDiagnosticsTo } from "../../../../provider/basics/diagnostics";
import type { RawObject } from "../../../../provider/model/raw-object";
import { withoutSecrets } from "../../../world/support/mocks";
import { newRun } from "../../../world/support/provider";
import { CORRUPT_BUNDLE } from "../../../world/sim/scripts/managed-files";
import { K0S_VERSION } from "../../../world/sim";
import { addDaemonSet, syncSystemPods } from "../../../world/sim/k0s/system-pods";
import { TestCluster } from "../../../world/support/test-cluster";
import { isRestart, NEXT_PATCH, upgradeTo } from "../../../world/support/upgrade";

const IMAGES = "/var/lib/k0s/images";
const RETIRED = `${IMAGES}/.pulumi-mke-retired`;
const bundle = (name: string, content: string): RawObject => ({ files: { [`${IMAGES}/${name}`]: { content } } });

describe("image bundles in an upgrade", function () {
    this.timeout("3m");
    let world: TestCluster;
    let nodes: Record<"c1" | "w1", { id: string; outs: RawObject }>;
    afterEach(() => world.close());

    async function start(): Promise<RawObject> {
        world = await TestCluster.start(["w1"]);
        const create = async (name: string): Promise<{ id: string; outs: RawObject }> => {
            const { id, outs } = await world.create(name);
            return { id, outs: await world.update(name, id, outs, bundle("a.tar", "old")) };
        };
        nodes = { c1: await create("c1"), w1: await create("w1") };
        return upgradeTo(world.sim, NEXT_PATCH);
    }

    async function update(name: "c1" | "w1", inputs: RawObject): Promise<void> {
        nodes[name].outs = await world.update(name, nodes[name].id, nodes[name].outs, inputs);
    }

    /** As the first node of a control plane, whose worker the engine has not started yet. */
    function updateController(own: RawObject, worker = own): Promise<void> {
        const { owner, host, connection, preflight } = world.inputs("w1");
        const dependents = [{ kind: "worker", owner, inputs: { host, connection, preflight, ...worker } }];
        return update("c1", { ...own, lifecycle: { component: "cp" }, intent: { dependents } });
    }

    /** The bundles that k0s imports. */
    function imagesOn(name: string, directory = IMAGES): string[] {
        const { files } = world.sim.getHost(name);
        return files
            .list(directory)
            .flatMap((file) => files.text(`${directory}/${file}`) ?? [])
            .sort();
    }

    it("warns on the row of a dependent controller that cannot be prepared", async () => {
        const inputs = await start();
        const dependents = [{ kind: "controller", owner: "organization/project/stack/c2", inputs: {} }];
        const urns: string[] = [];
        sendDiagnosticsTo(({ urn, severity }) => {
            if (severity === "warning" && urn.endsWith("::c2")) urns.push(urn);
        });

        await update("c1", { ...inputs, lifecycle: { component: "cp" }, intent: { dependents } }).finally(() =>
            sendDiagnosticsTo(undefined),
        );

        assert.deepEqual(urns, ["urn:pulumi:stack::project::pulumi-nodejs:dynamic/mke:ControllerNode::c2"]);
    });

    for (const [title, name] of [
        ["a new name", "b.tar"],
        ["the old name", "a.tar"],
    ] as const) {
        it(`copies a bundle with ${title} to every node first, and imports only the new one at each restart`, async () => {
            const inputs = { ...(await start()), ...bundle(name, "new") };
            const atRestart: unknown[] = [];
            world.sim.onEvent((event) => {
                if (isRestart(event)) atRestart.push(["c1", "w1"].map((node) => imagesOn(node)));
            });

            // k0s imports a bundle again, and unpins its images meanwhile, if its path or its time changes.
            const oldBundle = (): string => world.sim.getHost("w1").files.sizeAndMtime(`${IMAGES}/a.tar`);
            const before = oldBundle();
            await updateController(inputs);
            assert.equal(oldBundle(), before);
            await update("w1", inputs);

            assert.deepEqual(atRestart, [
                [["new"], ["new", "old"]],
                [["new"], ["new"]],
            ]);
            assert.deepEqual(world.sim.getHost("w1").files.list(IMAGES), [name]);
            for (const node of ["c1", "w1"] as const)
                assert.deepEqual((await world.refresh(node, nodes[node]))["drift"], []);
            const backups = world.sim.events.filter(({ values }) => values?.["NAME"] === "c1-before-upgrade");
            assert.deepEqual(
                backups.map(({ values }) => [values?.["BUNDLES"], values?.["NEW_BUNDLES"]]),
                [["copy", createHash("sha256").update("new").digest("hex")]],
            );
            assert.deepEqual(imagesOn("c1", "/var/lib/pulumi-mke/backups/bundles"), ["old"]);
            const uploads = world.sim.events.filter(({ detail, host }) => detail === "upload-finish" && host === "w1");
            assert.deepEqual(
                uploads.map(({ values }) => values?.["TEMPORARY"]?.replace(/[^/]*$/, "")),
                [`${IMAGES}/.pulumi-mke-partial/`, `${IMAGES}/.pulumi-mke-partial/`],
            );
        });

        it(`still has the old bundle when it rolls back an upgrade with a bundle of ${title}`, async () => {
            const target = await start();
            const { sim } = world;
            await update("c1", target);
            addDaemonSet(sim.cluster, "kube-proxy");
            sim.getHost("w1").missingImages.add("kube-proxy");
            const hadOldBundle: boolean[] = [];
            sim.onEvent((event) => {
                if (isRestart(event)) hadOldBundle.push(imagesOn("w1").includes("old"));
            });
            await assert.rejects(
                update("w1", { ...target, ...bundle(name, "new"), timeouts: { ready: 2 } }),
                (error: Error & { properties: RawObject }) => {
                    nodes.w1.outs = withoutSecrets(error.properties) as RawObject;
                    return error.message.includes("ErrImageNeverPull");
                },
            );
            assert.deepEqual([imagesOn("w1"), imagesOn("w1", RETIRED)], [["new", "old"], []]);
            const since = sim.events.length;

            sim.getHost("w1").missingImages.clear();
            syncSystemPods(sim.cluster, sim.getHost("w1"), "w1");
            newRun();
            await update("w1", { ...target, k0s: { version: K0S_VERSION }, ...bundle("a.tar", "old") });
            assert.deepEqual(
                [nodes.w1.outs["k0sVersion"], hadOldBundle, imagesOn("w1")],
                [K0S_VERSION, [false, true], ["old"]],
            );
            assert.deepEqual(sim.getHost("w1").files.list(IMAGES), ["a.tar"]);
            assert.ok(!sim.events.slice(since).some(({ detail }) => detail === "upload-finish"));
        });
    }

    for (const [title, extra, expected] of [
        ["takes the backup while the nodes import their bundles", {}, ["backup", "imports", "restart"]],
        [
            "waits for the imports before `beforeUpgrade`",
            { hooks: { beforeUpgrade: ["true"] } },
            ["imports", "backup", "restart"],
        ],
    ] as const)
        it(title, async () => {
            const inputs = { ...(await start()), ...bundle("b.tar", "new"), ...extra };
            const steps = new Set<string>();
            world.sim.onEvent((event) => {
                if (event.values?.["NAME"] === "c1-before-upgrade") steps.add("backup");
                if (event.host === "w1" && event.detail === "list-images") steps.add("imports");
                if (isRestart(event)) steps.add("restart");
            });
            await updateController(inputs);
            assert.deepEqual([...steps], expected);
        });

    it("does not hash the new bundle again while the node is drained, unless it has changed", async () => {
        const inputs = { ...(await start()), ...bundle("a.tar", "new") };
        const waiting = `${IMAGES}/a.tar.pulumi-mke-next`;
        const hashed: string[] = [];
        world.sim.onEvent(({ host = "", detail, values }) => {
            const isHashed = detail === "describe-files" && values?.["FILES"]?.includes(waiting) === true;
            if (isHashed && world.sim.getHost(host).files.exists(waiting)) hashed.push(host);
        });
        await updateController(inputs);
        world.sim.getHost("w1").files.write(waiting, "damaged");
        await update("w1", inputs);
        assert.deepEqual([imagesOn("c1"), imagesOn("w1"), [...new Set(hashed)]], [["new"], ["new"], ["w1"]]);
    });

    it("keeps a bundle in the backup that the upgrade only renames", async () => {
        await updateController({ ...(await start()), ...bundle("b.tar", "old") });
        assert.deepEqual(
            world.sim.events.flatMap(({ values }) => values?.["NEW_BUNDLES"] ?? []),
            [""],
        );
    });

    it("keeps a bundle in the backup that replaces none, because it may be the running version's", async () => {
        const files = { [`${IMAGES}/a.tar`]: { content: "old" }, [`${IMAGES}/b.tar`]: { content: "other" } };
        await updateController({ ...(await start()), files });
        assert.deepEqual(
            world.sim.events.flatMap(({ values }) => values?.["NEW_BUNDLES"] ?? []),
            [""],
        );
    });

    it("copies the bundle to a worker that keeps its version", async () => {
        const inputs = { ...(await start()), ...bundle("b.tar", "new") };
        await updateController(inputs, { ...inputs, k0s: { version: K0S_VERSION } });
        assert.deepEqual(imagesOn("w1"), ["new", "old"]);
    });

    it("keeps the old bundle of a deferred worker, and restores it when the program is reverted", async () => {
        const target = await start();
        await update("w1", { ...target, ...bundle("a.tar", "new") });
        assert.deepEqual(imagesOn("w1"), ["new", "old"]);
        await update("w1", bundle("a.tar", "old"));
        assert.deepEqual(imagesOn("w1"), ["old"]);
    });

    it("upgrades a node whose old bundle an earlier run has renamed, without importing that bundle", async () => {
        const inputs = { ...(await start()), ...bundle("a.tar", "new") };
        await update("w1", inputs);
        assert.deepEqual(world.sim.getHost("w1").files.list(IMAGES), ["a.tar", "a.tar.pulumi-mke-previous"]);
        await update("c1", inputs);
        const atRestart: string[][] = [];
        world.sim.onEvent((event) => {
            if (isRestart(event)) atRestart.push(imagesOn("w1"));
        });
        await update("w1", inputs);
        assert.deepEqual([atRestart, world.sim.getHost("w1").files.list(IMAGES)], [[["new"]], ["a.tar"]]);
    });

    it("keeps every bundle in use if the new binary is refused, and removes the copies after a revert", async () => {
        const inputs = { ...(await start()), ...bundle("a.tar", "new") };
        const k0s = { version: NEXT_PATCH, downloadUrl: "https://mirror.invalid/k0s" };
        await assert.rejects(
            updateController({ ...inputs, k0s }, { ...inputs, k0s: { version: K0S_VERSION } }),
            /downloading/,
        );
        assert.deepEqual([imagesOn("c1"), imagesOn("w1")], [["new", "old"], ["old"]]);
        assert.equal(world.sim.getHost("c1").files.text(`${IMAGES}/a.tar`), "old");

        newRun();
        nodes.c1.outs = await world.refresh("c1", nodes.c1);
        await update("c1", bundle("a.tar", "old"));
        assert.deepEqual(world.sim.getHost("c1").files.list(IMAGES), ["a.tar"]);
    });

    for (const script of ["swap-binary", "service"])
        it(`has only the old bundle after reverting an upgrade that stopped at ${script}`, async () => {
            const target = await start();
            await update("c1", target);
            const { failingScripts, files } = world.sim.getHost("w1");
            failingScripts.set(script, "Input/output error");
            await assert.rejects(update("w1", { ...target, ...bundle("a.tar", "new") }), /Input\/output error/);

            failingScripts.clear();
            newRun();
            nodes.w1.outs = await world.refresh("w1", nodes.w1);
            failingScripts.set("upload-finish", "No space left on device");
            await update("w1", { ...target, k0s: { version: K0S_VERSION }, ...bundle("a.tar", "old") });
            assert.deepEqual(
                [nodes.w1.outs["k0sVersion"], files.list(IMAGES), imagesOn("w1")],
                [K0S_VERSION, ["a.tar"], ["old"]],
            );
        });

    it("starts the old k0s with the old bundle after a failed patch, and deletes it if only the version is reverted", async () => {
        const inputs = { ...(await start()), ...bundle("a.tar", "new") };
        const { sim } = world;
        await update("c1", inputs);
        addDaemonSet(sim.cluster, "kube-proxy");
        sim.getHost("w1").missingImages.add("kube-proxy");
        const atRestart: string[][] = [];
        sim.onEvent((event) => {
            if (isRestart(event)) atRestart.push(imagesOn("w1"));
        });
        await assert.rejects(update("w1", { ...inputs, timeouts: { ready: 2 } }), /ErrImageNeverPull/);

        sim.getHost("w1").missingImages.clear();
        syncSystemPods(sim.cluster, sim.getHost("w1"), "w1");
        newRun();
        await update("w1", { ...inputs, k0s: { version: K0S_VERSION } });
        assert.deepEqual([atRestart, imagesOn("w1")], [[["new"], ["new", "old"]], ["new"]]);
    });

    it("overwrites the waiting bundle of a refused upgrade with the corrected one", async () => {
        const target = await start();
        const corrupt = { ...target, ...bundle("a.tar", CORRUPT_BUNDLE), timeouts: { ready: 1 } };
        await assert.rejects(updateController(corrupt), /containerd has no image/);
        newRun();
        await updateController({ ...target, ...bundle("a.tar", "new") });
        assert.deepEqual(imagesOn("w1"), ["new", "old"]);
    });

    it("restarts nothing after a failed transfer to a worker, and completes in the next run", async () => {
        const inputs = { ...(await start()), ...bundle("a.tar", "new") };
        const { failingScripts: failing, address } = world.sim.getHost("w1");
        failing.set("upload-finish", "No space left on device");
        await assert.rejects(updateController(inputs), {
            topic: "upgrade-refused",
            message: new RegExp(`a\\.tar\\S* on ${address}[^]*No space left`),
        });
        assert.deepEqual(world.sim.events.filter(isRestart), []);

        failing.clear();
        newRun();
        await updateController(inputs);
        assert.deepEqual(imagesOn("w1"), ["new", "old"]);
    });

    it("resumes a failed upgrade by copying the bundle with the missing image", async () => {
        const target = await start();
        const { sim } = world;
        const w1 = sim.getHost("w1");
        await update("c1", target);
        addDaemonSet(sim.cluster, "kube-proxy");
        w1.missingImages.add("kube-proxy");
        const quick = { ...target, timeouts: { ready: 2 } };
        await assert.rejects(update("w1", quick), /ErrImageNeverPull/);

        sim.onEvent(({ detail }) => {
            if (detail === "upload-finish" && w1.missingImages.delete("kube-proxy"))
                syncSystemPods(sim.cluster, w1, "w1");
        });
        newRun();
        await update("w1", { ...quick, ...bundle("b.tar", "new") });
        assert.equal(nodes.w1.outs["k0sVersion"], NEXT_PATCH);
        assert.deepEqual(imagesOn("w1"), ["new"]);
    });

    it("restarts nothing while a worker's k0s cannot import its bundle", async () => {
        const target = await start();
        const worker = { ...target, ...bundle("b.tar", CORRUPT_BUNDLE), timeouts: { ready: 1 } };
        await assert.rejects(updateController({ ...target, ...bundle("b.tar", "new") }, worker), {
            topic: "upgrade-refused",
            message: /containerd has no image from \S+b\.tar/,
        });
        assert.deepEqual(world.sim.events.filter(isRestart), []);
    });
});
