// @sampled
/** A run is killed before Pulumi stores a node that it has joined (safety.md 41). */
import assert from "node:assert/strict";
import { RESOURCE_ANNOTATION } from "../../../provider/decide/identity/recorded-nodes";
import { OPERATION_ANNOTATION } from "../../../provider/lock/records";
import { differences } from "../../world/engine/convergence";
import { isCommandStart, isCordon, isEviction, isHostChange, isScript, type Matcher } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import { markerText } from "../../world/engine/queries";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { namesIn, registerProgram, type SceneProgram, workersOf } from "../../world/engine/scene-program";
import type { UpOptions } from "../../world/engine/stack";
import { describeScenes } from "../../world/engine/describe-scenes";
import { ApiServers } from "../../world/sim/servers/api-server";
import { type KubeObject, RESOURCES } from "../../world/sim/model/store";

const PLAIN: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" }, role: "controller+worker" };
const COMPONENTS: SceneStart = { ...PLAIN, plain: false };
const OFFLINE: SceneStart = { ...PLAIN, all: { preview: "offline" } };
const NEW_C3 = { cp: "c1 c2 c3=c4" };
const WITH_C4 = { cp: "c1 c2 c3 c4" };
const WITH_W3 = { pools: { pool: "w1 w2 w3" } };

/** The node has started, and its join has not finished. */
const isStarted = isScript("token-invalidate");
/** The join has finished, and no record of it remains. */
function isLockRelease({ sim }: Scene, name: string): Matcher {
    const lease = name.startsWith("c") ? "pulumi-mke-control-plane" : `pulumi-mke-node-${name}`;
    const isClaimed = (): boolean => markerText(sim.getHost(name)) !== "";
    return ({ detail }) => detail.startsWith("DELETE ") && detail.includes(`/leases/${lease}`) && isClaimed();
}

async function killAt(scene: Scene, matches: Matcher, edit: Partial<SceneProgram>, options?: UpOptions): Promise<void> {
    let isKilled = false;
    const disarm = scene.once(matches, () => {
        isKilled = true;
        scene.kill();
    });
    await scene.tryUp(edit, options);
    disarm();
    assert.ok(isKilled, "the run must be killed");
    await scene.wait(120);
}

async function assertCluster(scene: Scene, hosts = "c1 c2 c3 w1 w2"): Promise<void> {
    await scene.wait(60);
    assert.deepEqual([...differences(scene.sim, namesIn(hosts)), ...leftovers(scene.sim, namesIn(hosts))], []);
}

/** Leaves the lock's record as release 0.11.0 wrote it. */
function withoutEvidence({ metadata: { annotations = {} } }: KubeObject): void {
    const record = annotations[OPERATION_ANNOTATION] ?? "";
    annotations[OPERATION_ANNOTATION] = JSON.stringify({ ...(JSON.parse(record) as object), createToken: undefined });
}

/** Makes the next `count` listings of the Nodes outlast a request's timeout. Returns the function that ends this. */
function slowDownListings(count: number): () => void {
    const api = ApiServers.prototype as unknown as {
        respond: (daemon: unknown, request: { url: string }) => Promise<unknown>;
    };
    const { respond } = api;
    api.respond = async function (daemon, request) {
        if (/^\/api\/v1\/nodes(\?|$)/.test(request.url) && count-- > 0)
            await new Promise((resolve) => setTimeout(resolve, 11_000));
        return respond.call(this, daemon, request);
    };
    return () => {
        api.respond = respond;
    };
}

/** Kills a replacement of all controllers once etcd has six voters. */
function killAtSixVoters(scene: Scene, cp: string): Promise<void> {
    const isLast: Matcher = (event) => isStarted(event) && scene.sim.members().length === 6;
    return killAt(scene, isLast, { cp });
}

/** Runs the first program, and a second batch with w3 that arrives only once w1 has been processed. */
async function upWithLateWorker(scene: Scene): Promise<string> {
    const { sim, stack } = scene;
    const first = await registerProgram(sim, stack, { ...PLAIN, plane: { role: "controller+worker" } });
    const second = await registerProgram(sim, stack, {
        ...PLAIN,
        pools: { pool: "w3" },
        cp: "",
        plane: { cluster: { controllers: [sim.getHost("c1").address] } },
    });
    const dependencies = new Map([["w3", [...first.program.keys()]]]);
    const outcomes = await stack.up(new Map([...first.program, ...second.program]), { dependencies });
    return outcomes.flatMap(({ error }) => error?.message ?? []).join("\n");
}

describeScenes("a join that Pulumi has not stored", __filename, [
    ...(
        [
            ["new hosts", PLAIN, "c1=c4 c2=c5 c3=c6"],
            ["new names", PLAIN, "c4 c5 c6"],
            ["new names in a stack without workers", { ...PLAIN, pools: {} }, "c4 c5 c6"],
            ["a component", COMPONENTS, "c4 c5 c6"],
        ] as const
    ).map(([name, start, cp]) => ({
        title: `is named in the preview and removed by the revert of a replacement with ${name}`,
        start,
        async play(scene: Scene) {
            await killAtSixVoters(scene, cp);
            assert.equal(await scene.preview(), "");
            assert.match(scene.log.join("\n"), /^c6: .* is not in the program, and will be .* ERASED/m);
            await scene.up();
            assert.match(scene.warnings, /^c6: .* ERASED/m);
            await assertCluster(scene, ["c1 c2 c3", ...workersOf(start)].join(" "));
            assert.equal(await scene.preview(), "");
            assert.deepEqual([scene.outcomes, scene.warnings], [[], ""]);
        },
    })),
    {
        title: "leaves before the controllers of a different edit join",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            await scene.up({ cp: "c1 c2 c3=c5" });
            assert.deepEqual(scene.erased, ["c4", "c3"]);
            await assertCluster(scene, "c1 c2 c5 w1 w2");
        },
    },
    ...[NEW_C3, WITH_W3].flatMap((edit) => {
        const [kind, name] = edit === NEW_C3 ? ["controller", "c4"] : ["worker", "w3"];
        return [
            {
                title: `is removed without permission if the ${kind}'s machine is dead`,
                start: PLAIN,
                async play(scene: Scene) {
                    await killAt(scene, isStarted, edit);
                    scene.sim.getHost(name).powerOff();
                    await scene.up();
                    await assertCluster(scene);
                },
            },
            {
                title: `is recognised by its pending create if the ${kind} had finished it`,
                start: { ...PLAIN, role: "controller" as const },
                async play(scene: Scene) {
                    await killAt(scene, isLockRelease(scene, name), edit);
                    await scene.up();
                    assert.deepEqual(scene.erased, [name]);
                    await assertCluster(scene);
                },
            },
            {
                title: `is removed although it has the name of the dead ${kind} that it was to replace`,
                start: { ...PLAIN, role: "controller" as const },
                async play(scene: Scene) {
                    const isController = kind === "controller";
                    const [dead, next] = isController ? ["c3", "c5"] : ["w2", "w4"];
                    const onto = (host: string) =>
                        isController ? { cp: `c1 c2 c3=${host}` } : { pools: { pool: `w1 w2=${host}` } };
                    const options = { env: { PULUMI_MKE_REMOVE_UNREACHABLE: scene.sim.getHost(dead).address } };
                    scene.sim.getHost(dead).powerOff();
                    scene.sim.getHost(name).hostName = dead;
                    await scene.wait(600);
                    await killAt(scene, isStarted, onto(name), options);
                    await scene.up(onto(next), options);
                    assert.deepEqual(scene.erased, [name]);
                    await assertCluster(scene, "c1 c2 c3 w1 w2".replace(dead, next));
                },
            },
            {
                title: `is removed if the retry was killed while it marked the ${kind}'s host`,
                start: PLAIN,
                async play(scene: Scene) {
                    await killAt(scene, isLockRelease(scene, name), edit);
                    await killAt(scene, (event) => isHostChange(event) && event.host === name, edit);
                    await scene.up();
                    assert.deepEqual(scene.erased, [name]);
                    await assertCluster(scene);
                },
            },
            {
                title: `is not erased if a retry stored the ${kind}, which was then released from the state`,
                start: PLAIN,
                async play(scene: Scene) {
                    const addition = edit === NEW_C3 ? { cp: "c1 c2 c3 c4" } : edit;
                    await killAt(scene, isStarted, addition);
                    await scene.up(addition);
                    scene.stack.state.delete(name);
                    assert.equal(scene.stack.pendingCreates.size, 1);
                    await scene.up({ cp: "c1 c2 c3=c5" });
                    assert.deepEqual(scene.erased, ["c3"]);
                },
            },
            {
                title: `is not erased if it was the adoption of a ${kind}`,
                start: PLAIN,
                async play(scene: Scene) {
                    const config = { spec: { network: { nodeLocalLoadBalancing: { enabled: true } } } };
                    if (edit === NEW_C3) scene.sim.addJoinedNode(name, "controller+worker", config);
                    else scene.sim.addJoinedNode(name, "worker");
                    await scene.wait(60);
                    await killAt(scene, isLockRelease(scene, name), edit);
                    await scene.up({ pools: { pool: "w1 w2 w4" } });
                    assert.deepEqual(scene.erased, []);
                    assert.doesNotMatch(scene.warnings, /interrupted/);
                },
            },
        ];
    }),
    {
        title: "stays if the pending creates were cleared, which hides its protection, and leaves as advised",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, WITH_C4);
            scene.stack.pendingCreates.clear();
            await scene.up();
            assert.match(scene.warnings, /^c4: .*had `protect` or `retainOnDelete`.*declare 10\.93\.0\.14 as "c4"/ms);
            assert.deepEqual(scene.erased, []);
            await scene.up(WITH_C4);
            await scene.up();
            await assertCluster(scene);
        },
    },
    {
        title: "leaves as advised if the pending creates were cleared and its machine is gone",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            scene.stack.pendingCreates.clear();
            const options = { env: { PULUMI_MKE_REMOVE_UNREACHABLE: "10.93.0.14" } };
            await scene.up();
            assert.match(scene.warnings, /PULUMI_MKE_REMOVE_UNREACHABLE=10\.93\.0\.14 pulumi up --refresh$/m);
            assert.match(await scene.tryUp({}, options), /the controller c4/);
            assert.deepEqual([scene.erased, scene.sim.members().length], [[], 4]);
            scene.sim.getHost("c4").powerOff();
            await scene.wait(900);
            assert.equal(await scene.refresh(options), "");
            await scene.up({}, options);
            await scene.up({ cp: "c1 c2 c3=c5" });
            assert.doesNotMatch(scene.warnings, /c4/);
            assert.deepEqual(scene.sim.memberNames(), ["c1", "c2", "c5"]);
        },
    },
    {
        title: "blocks nothing if the pending creates were cleared before it had reached the cluster",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isScript("install-service"), NEW_C3);
            scene.stack.pendingCreates.clear();
            await scene.up({ cp: "c1 c2 c3=c5" });
            assert.deepEqual([scene.erased, scene.sim.memberNames()], [["c3"], ["c1", "c2", "c5"]]);
        },
    },
    ...["a first create", "the retry of a killed create"].map((name) => ({
        title: `is not erased if ${name} lost its connection, was stored, and was then released`,
        start: PLAIN,
        async play(scene: Scene) {
            const edit = { ...WITH_W3, per: { w3: { hooks: { afterAdd: ["echo added"] } } } };
            if (name.includes("retry")) await killAt(scene, isStarted, edit);
            scene.once(isCommandStart("echo added", "w3"), () => scene.stack.bastion.setBlocked(true));
            assert.notEqual(await scene.tryUp(edit), "");
            scene.stack.bastion.setBlocked(false);
            await scene.wait(300);
            assert.ok(scene.stack.state.delete("w3"));
            await scene.up();
            assert.deepEqual(scene.erased, []);
        },
    })),
    {
        title: "is a warning in every command if only its voter's mark remains, until that is removed as advised",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isLockRelease(scene, "c4"), WITH_C4);
            scene.stack.pendingCreates.clear();
            const warning =
                /^c4: .*but no resource\n.*\n.*as "c4".*\n.*\n.*`kubectl annotate etcdmember c4 pulumi-mke\/resource-`/gm;
            for (const command of ["preview", "tryUp", "refresh"] as const) {
                assert.equal(await scene[command](), "");
                assert.equal(scene.warnings.match(warning)?.length, 1, command);
            }
            assert.equal(await scene.preview(WITH_C4), "");
            assert.doesNotMatch(scene.warnings, warning);
            scene.sim.cluster.store.update(RESOURCES.etcdMembers, "c4", ({ metadata: { annotations = {} } }) => {
                Reflect.deleteProperty(annotations, RESOURCE_ANNOTATION);
            });
            await scene.up();
            assert.deepEqual([scene.warnings, scene.erased], ["", []]);
            await scene.up(WITH_C4);
            await scene.up();
            await assertCluster(scene);
        },
    },
    {
        title: "fails the run while the cluster is too slow to be checked, and is removed once a read gets through",
        start: PLAIN,
        async play(scene) {
            const cluster = { controllers: ["10.93.0.11", "10.93.0.12", "10.93.0.13"] };
            await killAt(scene, isStarted, { ...WITH_C4, plane: { cluster } });
            let restore = slowDownListings(Infinity);
            assert.match(await scene.tryUp().finally(restore), /nodes/i);
            assert.match(scene.log.join("\n"), /has not been checked .* Effect: .*without a restart/);
            assert.match(scene.warnings, /not checked for changes[^]*^c4: .* ERASED/m);
            restore = slowDownListings(4);
            await scene.up().finally(restore);
            assert.doesNotMatch(scene.warnings, /not checked/);
            await assertCluster(scene);
        },
    },
    {
        title: "of an earlier release is removed only with its pending create, because it may have been released",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            scene.sim.cluster.store.update(
                RESOURCES.leases,
                "pulumi-mke-control-plane",
                withoutEvidence,
                "kube-system",
            );
            const pending = [...scene.stack.pendingCreates];
            scene.stack.pendingCreates.clear();
            await scene.up();
            assert.match(scene.warnings, /c4 .*\n.* does not show whether the node was released/);
            assert.deepEqual(scene.erased, []);
            for (const entry of pending) scene.stack.pendingCreates.add(entry);
            await scene.up();
            assert.deepEqual(scene.erased, ["c4"]);
        },
    },
    {
        title: "names its volume when it stops a destroy",
        start: {
            ...PLAIN,
            cp: "c1",
            role: "controller",
            all: { drain: { timeout: 60 } },
        },
        async play(scene) {
            await killAt(scene, isStarted, WITH_W3);
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w3"], volume: "local" });
            assert.match(await scene.destroy(), /volume .*only on Node w3/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "is removed after its removal was killed, and then failed",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, WITH_W3);
            scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w3"] });
            await killAt(scene, isEviction, {});
            scene.stack.pendingCreates.clear();
            const hooks = { beforeStop: ["false"] };
            scene.sim.getHost("w3").failingScripts.set("run-command", "it failed");
            assert.match(await scene.tryUp({ args: { pool: { hooks } } }), /it failed[^]*the worker w3/);
            scene.sim.getHost("w3").failingScripts.clear();
            await scene.up();
            await assertCluster(scene);
        },
    },
    {
        title: "keeps its data and fails the run, until the program declares it again as advised",
        start: { ...PLAIN, all: { drain: { rules: [{ volumes: "discard" }] } } },
        async play(scene) {
            await killAt(scene, isStarted, WITH_W3);
            scene.apps.add({ name: "db", kind: "StatefulSet", on: ["w3"], volume: "local" });
            assert.match(await scene.preview(), /data-db-0/);
            assert.match(await scene.tryUp(), /data-db-0[^]*declare 10\.93\.0\.20 as "w3" again/);
            assert.deepEqual(scene.erased, []);
            await scene.up(WITH_W3);
            await assertCluster(scene, "c1 c2 c3 w1 w2 w3");
        },
    },
    {
        title: "fails the run if its host is unreachable but alive",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            scene.sim.getHost("c4").addFirewallRule({ port: 22 });
            assert.match(await scene.tryUp({ cp: "c1 c2 c3=c5" }), /not proven dead/);
            assert.deepEqual([scene.erased, scene.sim.memberNames()], [[], ["c1", "c2", "c3", "c4"]]);
        },
    },
    {
        title: "is removed although a worker is dead",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            scene.sim.getHost("w2").powerOff();
            await scene.wait(600);
            assert.equal(await scene.preview(), "");
            assert.doesNotMatch(scene.warnings, /would be refused/);
            await scene.up();
            assert.deepEqual([scene.erased, scene.sim.memberNames()], [["c4"], ["c1", "c2", "c3"]]);
        },
    },
    {
        title: "fails the preview while a controller is dead, unless the run replaces that controller",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            const c3 = scene.sim.getHost("c3");
            c3.powerOff();
            await scene.wait(600);
            assert.match(await scene.preview(), /the removal of c4 is blocked: etcd member c3/);
            const options = { env: { PULUMI_MKE_REMOVE_UNREACHABLE: c3.address } };
            assert.equal(await scene.preview({ cp: "c1 c2 c3=c5" }, options), "");
            await scene.up({ cp: "c1 c2 c3=c5" }, options);
            await assertCluster(scene, "c1 c2 c5 w1 w2");
        },
    },
    {
        title: "leaves after a dead controller that the program has dropped, but only with the user's permission",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            const c3 = scene.sim.getHost("c3");
            c3.powerOff();
            await scene.wait(600);
            assert.match(await scene.tryUp({ cp: "c1 c2" }), /PULUMI_MKE_REMOVE_UNREACHABLE/);
            assert.equal(scene.sim.members().length, 4);
            const options = { env: { PULUMI_MKE_REMOVE_UNREACHABLE: c3.address } };
            assert.equal(await scene.preview({ cp: "c1 c2" }, options), "");
            assert.doesNotMatch(scene.warnings, /would be refused/);
            await scene.up({ cp: "c1 c2" }, options);
            await assertCluster(scene, "c1 c2 w1 w2");
        },
    },
    {
        title: "is named in the preview although the stored controllers of the workers are dead",
        start: PLAIN,
        async play(scene) {
            const isSecond: Matcher = (event) => isStarted(event) && scene.sim.members().length === 5;
            await killAt(scene, isSecond, { cp: "c1=c4 c2=c5 c3=c6" });
            for (const name of ["c4", "c5"]) scene.sim.getHost(name).powerOff();
            await scene.wait(600);
            assert.equal(await scene.preview(), "");
            assert.match(scene.warnings, /the controller c5 .* is not in the program/);
        },
    },
    {
        title: "is finished under another name as advised",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            assert.match(await scene.preview({ cp: "c1 c2 c4" }), /join as "c3" was interrupted.*\n.*"takeOver"/);
            await scene.up({ cp: "c1 c2 c4", per: { c4: { adopt: "takeOver" } } });
            await assertCluster(scene, "c1 c2 c4 w1 w2");
        },
    },
    {
        title: "is drift without a live preview, and the next up removes it",
        start: OFFLINE,
        async play(scene) {
            await killAt(scene, isStarted, NEW_C3);
            assert.equal(await scene.preview(), "");
            assert.match(scene.warnings, /^10\.93\.0\.14: .*killed while it created "c3".* ERASED/m);
            assert.equal(await scene.refresh(), "");
            const drift = [...scene.stack.state.values()].flatMap(({ outs }) => outs["drift"]);
            assert.match(drift.join("\n"), /^the cluster has the controller c4 [^\n]*$/);
            await scene.up();
            assert.match(scene.warnings, /^c4: .* ERASED/m);
            await assertCluster(scene);
        },
    },
    ...(
        [
            ["--target", { targets: ["c3"] }, /without `--target`/],
            ["an unreadable state", { failsExport: true }, /`pulumi` is not on PATH/],
        ] as const
    ).map(([name, options, advice]) => ({
        title: `stays under ${name}, where no controller may join or leave`,
        start: PLAIN,
        async play(scene: Scene) {
            await killAt(scene, isStarted, NEW_C3);
            await scene.up({}, options);
            assert.match(scene.warnings, /the controller c4 .* cannot be removed/);
            assert.match(await scene.preview({ cp: "c1 c2 c3=c5" }, options), advice);
            const error = await scene.tryUp({ cp: "c1 c2 c3=c5" }, options);
            assert.match(error, advice);
            assert.match(error, /#abandoned-join$/m);
            assert.deepEqual([scene.erased, scene.sim.members().length], [[], 4]);
            await scene.up({ cp: "c1 c2 c3=c5" });
            await assertCluster(scene, "c1 c2 c5 w1 w2");
        },
    })),
    {
        title: "is not erased if it failed, was stored, and was then released from the state",
        start: PLAIN,
        async play(scene) {
            scene.sim.getHost("w3").failingScripts.set("run-command", "it failed");
            assert.match(
                await scene.tryUp({ ...WITH_W3, per: { w3: { hooks: { afterAdd: ["false"] } } } }),
                /it failed/,
            );
            scene.stack.state.delete("w3");
            await scene.up({ pools: { pool: "w1 w2 w4" } });
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "is resumed if the program declares it after an await",
        start: PLAIN,
        async play(scene) {
            const disarm = scene.once(isStarted, scene.kill);
            await upWithLateWorker(scene);
            disarm();
            await scene.wait(120);
            scene.stack.pendingCreates.clear();
            assert.equal(await upWithLateWorker(scene), "");
            assert.deepEqual(scene.erased, []);
            await assertCluster(scene, "c1 c2 c3 w1 w2 w3");
        },
    },
    {
        title: "stays with a warning if the whole part after the await was deleted, and leaves as advised",
        start: PLAIN,
        async play(scene) {
            const disarm = scene.once(isStarted, scene.kill);
            await upWithLateWorker(scene);
            disarm();
            await scene.wait(120);
            await scene.up();
            assert.match(
                scene.warnings,
                /the worker w3 .* has not been declared so far[^]*declare 10\.93\.0\.20 as "w3"/,
            );
            await scene.up(WITH_W3);
            assert.deepEqual(scene.erased, []);
            await scene.up();
            await assertCluster(scene);
        },
    },
    {
        title: "is resumed if its resource has another address of the same machine",
        start: PLAIN,
        async play(scene) {
            await killAt(scene, isStarted, WITH_W3);
            scene.sim.world.network.dnsRecords.set("w3.example.test", [scene.sim.getHost("w3").address]);
            await scene.up({ ...WITH_W3, per: { w3: { host: "w3.example.test" } as object } });
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "leaves in a destroy, which can then end the cluster",
        start: { ...PLAIN, plain: false, plane: { onDestroy: "reset" } },
        async play(scene) {
            await killAt(scene, isStarted, { cp: "c1 c2 c4" });
            assert.equal(await scene.destroy(), "");
            assert.deepEqual(scene.erased.toSorted(), ["c1", "c2", "c3", "c4", "w1", "w2"]);
        },
    },
    ...(
        [
            ["join", WITH_W3, isStarted],
            ["drain", { pools: { pool: "w1" } }, isEviction],
        ] as const
    ).map(([name, edit, isMoment]) => ({
        title: `is not what a preview makes of a running ${name}`,
        start: PLAIN,
        async play(scene: Scene) {
            scene.apps.add({ name: "web", replicas: 2, on: ["w1", "w2"] });
            const moment = new Promise((resolve) => scene.once(isMoment, resolve));
            const update = scene.tryUp(edit);
            await moment;
            const { program } = await registerProgram(
                scene.sim,
                scene.stack,
                { ...PLAIN, plane: { role: "controller+worker" }, all: { timeouts: { ready: 60, api: 70 } } },
                "preview",
            );
            const log: string[] = [];
            const steps = await scene.stack.preview(program, { onOutput: (text) => log.push(text) });
            assert.equal(await update, "");
            assert.match(log.join(""), /another update of this stack is running/);
            assert.doesNotMatch(log.join(""), /interrupted|did not complete/);
            assert.deepEqual(
                steps.filter(({ method }) => method === "update"),
                [],
            );
        },
    })),
    ...Object.entries({ w3: WITH_W3, c4: { cp: "c1 c2 c3 c4" } }).map(([name, edit]) => ({
        title: `runs afterAdd once if ${name} is declared again after its removal was killed`,
        start: PLAIN,
        async play(scene: Scene) {
            const program = { ...edit, per: { [name]: { hooks: { afterAdd: ["echo added"] } } } };
            await killAt(scene, isStarted, program);
            await killAt(scene, isCordon, {});
            await scene.up(program);
            await scene.up({ ...program, all: { labels: { zone: "a" } } });
            assert.equal(scene.sim.events.filter(isCommandStart("echo added", name)).length, 1);
            assert.deepEqual(scene.erased, []);
            await assertCluster(scene, `c1 c2 c3 w1 w2 ${name}`);
        },
    })),
]);
