// @sampled
import assert from "node:assert/strict";
import { mock } from "node:test";
import { stringify } from "yaml";
import { ENVIRONMENT_PATH } from "../../../provider/adapters/k0s/environment";
import { MARKER_PATH } from "../../../provider/adapters/host/probe";
import { withField } from "../../../provider/model/settings/config-fields";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript, type Matcher, serviceActionOf } from "../../world/engine/events";
import type { Scene } from "../../world/engine/scene";
import type { SceneProgram } from "../../world/engine/scene-program";
import { K0S_YAML } from "../../world/engine/settings";
import { K0sDaemon } from "../../world/sim/k0s/daemon";
import { Manifests } from "../../world/sim/k0s/manifests";
import { readConfig } from "../../world/sim/k0s/node-config";
import { ScriptArguments, ScriptFailure } from "../../world/sim/scripts/handler";
import { NEXT_PATCH, runningVersion, upgradeLeftovers, upgradeTo } from "../../world/support/upgrade";

const OLD = "v1.36.3+k0s.2";
const NEW = "v1.37.4+k0s.0";
const ONE = { plain: true, cp: "c1", pools: { pool: "w1" } } as const;
const THREE = { ...ONE, cp: "c1 c2 c3", balancer: "spread" } as const;
const LOCK_EXPIRY = 960;

/** Only the old version knows `Dropped`, only the new one `Added`, and neither `Typo`. */
const BEFORE = ["Dropped", "Kept"];
const AFTER = ["Kept", "Added"];
type Program = Partial<SceneProgram>;

const listOf = (names: string[]) => names.map((name) => `${name}=true`).join(",");
const gatesOf = (names: string[]) => ({ featureGates: names.map((name) => ({ name, enabled: true })) });
const inConfig = (names: string[]): Program => ({ plane: { k0sConfig: { spec: gatesOf(names) } } });

const dynamic = (names: string[]): Program => ({
    plane: { ...inConfig(names).plane, installFlags: ["--enable-dynamic-config"] },
});

/** The gates, in each of the settings that can name one. */
function everywhere(names: string[]): Program {
    const ownSettings = {
        installFlags: [`--kubelet-extra-args=--v=2 --feature-gates=${listOf(names)}`],
        environment: Object.fromEntries(names.map((name) => [`GATE_${name}`, "1"])),
    };
    const featureGates = Object.fromEntries(names.map((name) => [name, true]));
    const spec = { ...gatesOf(names), workerProfiles: [{ name: "default", values: { featureGates } }] };
    return { plane: { ...ownSettings, k0sConfig: { spec } }, args: { pool: ownSettings } };
}

const at = ({ sim }: Scene, version: string, program: Program): Program => ({
    ...program,
    all: upgradeTo(sim, version),
});

function objectOf({ sim: { cluster } }: Scene): string {
    return JSON.stringify(
        (cluster.manifests && cluster.store.get(cluster.manifests.configs, "k0s", "kube-system")?.spec) ?? {},
    );
}

/** Makes k0s exit on a gate that it does not know, or if `fails`. Returns a line for each start, such as "c1 new Kept". */
function watchStarts(scene: Scene, fails: (start: string) => boolean = () => false): string[] {
    const starts: string[] = [];
    mock.restoreAll();
    const original = Reflect.get(K0sDaemon.prototype, "start");
    mock.method(K0sDaemon.prototype, "start", function (this: K0sDaemon) {
        if (this.world !== scene.sim.world) return original.call(this);
        const { host, config } = this;
        const object = host.name.startsWith("c") ? objectOf(scene) : "";
        const text = JSON.stringify([config.raw.spec, config.args, host.files.text(ENVIRONMENT_PATH), object]);
        const gates = ["Dropped", "Kept", "Added", "Typo"].filter((name) => text.includes(name));
        const start = [host.name, config.version === OLD ? "old" : "new", ...gates].join(" ");
        starts.push(start);
        if (/Typo|old.*Added|new.*Dropped/.test(start) || fails(start))
            this.crashSoon("Error: unrecognized feature gate");
        else original.call(this);
    });
    return starts;
}

/** Makes the staged binary's `k0s install` reject a flag that the running one accepts. */
function rejectFlagInNewVersion(flag: string): void {
    mock.restoreAll();
    const lines = Reflect.get(ScriptArguments.prototype, "lines");
    mock.method(ScriptArguments.prototype, "lines", function (this: ScriptArguments, name: string) {
        const values = lines.call(this, name);
        if (name === "FLAGS" && this.get("K0S").endsWith("-next") && values.some((one) => one.startsWith(flag)))
            throw new ScriptFailure(`Error: unknown flag: ${flag}`);
        return values;
    });
}

const distinct = (starts: string[]) => [...new Set(starts.splice(0))];
const isSwap = isScript("swap-binary");
const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";

/** Kills the run right after the matching script, before its next one. */
function killAfter(scene: Scene, matches: Matcher): void {
    scene.once(matches, () => scene.once(({ kind }) => kind === "program", scene.kill));
}

async function reboot(scene: Scene, name: string): Promise<void> {
    scene.sim.getHost(name).powerOff();
    scene.sim.getHost(name).powerOn();
    await scene.wait(LOCK_EXPIRY);
}

const WRITES: Record<string, Matcher> = {
    "k0s.yaml is first written": ({ detail, values }) => detail === "write-file" && values?.["FILE"] === K0S_YAML,
    "the binary is replaced": isSwap,
};

describeScenes("one edit of the version and the settings", __filename, [
    {
        title: "restarts each node once, with the new binary and the new settings",
        start: THREE,
        async play(scene) {
            await scene.up(everywhere(BEFORE));
            const starts = watchStarts(scene);
            await scene.up(at(scene, NEW, everywhere(AFTER)));
            assert.deepEqual(
                starts.toSorted(),
                ["c1", "c2", "c3", "w1"].map((name) => `${name} new Kept Added`),
            );
            assert.deepEqual(upgradeLeftovers(scene.sim), []);
        },
    },
    {
        title: "gives the ClusterConfig object only gates that every controller's version knows",
        start: THREE,
        async play(scene) {
            new Manifests(scene.sim.cluster);
            await scene.up(dynamic(BEFORE));
            const starts = watchStarts(scene);
            const objects: string[] = [];
            for (const name of ["c1", "c2", "c3"])
                scene.once(
                    (event) => isSwap(event) && event.host === name,
                    () => objects.push(objectOf(scene)),
                );
            await scene.up(at(scene, NEW, dynamic(AFTER)));
            assert.deepEqual(
                objects.map((text) => text.match(/Dropped|Kept|Added/g)),
                [["Kept"], ["Kept"], ["Kept"]],
            );
            assert.match(objectOf(scene), /Kept.*Added/);
            assert.doesNotMatch(starts.join("\n"), /Dropped|old/);
        },
    },
    ...["c1", "w1"].map((name) => ({
        title: `undoes a harmful addition on ${name} without bringing the dropped setting back, also in a second run`,
        start: ONE,
        async play(scene: Scene) {
            await scene.up(everywhere(BEFORE));
            const starts = watchStarts(scene);
            const harmful = {
                ...everywhere(["Kept", "Typo"]),
                ...(name === "w1" && { plane: everywhere(AFTER).plane ?? {} }),
            };
            for (const _ of [1, 2]) {
                assert.match(await scene.tryUp(at(scene, NEW, harmful)), /k0s runs with them[^]*stay removed/);
                const own = distinct(starts).filter((start) => start.startsWith(name));
                assert.deepEqual(own, [`${name} new Kept Typo`, `${name} new Kept`]);
            }
            await scene.up(at(scene, NEW, everywhere(AFTER)));
            assert.deepEqual(upgradeLeftovers(scene.sim), []);
        },
    })),
    {
        title: "undoes an addition that harms the cluster on every controller, without the dropped setting",
        start: { ...THREE, role: "controller" },
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            await scene.up(inConfig(BEFORE));
            const starts = watchStarts(scene);
            const spec = { ...gatesOf(["Kept"]), network: { kubeProxy: { extraArgs: { broken: "true" } } } };
            assert.match(
                await scene.tryUp(at(scene, NEW, { plane: { k0sConfig: { spec } } })),
                /works again[^]*stay removed/,
            );
            assert.equal(manifests.spec.network?.kubeProxy, undefined);
            await scene.up(at(scene, NEW, inConfig(AFTER)));
            assert.doesNotMatch(starts.join("\n"), /new Dropped/);
        },
    },
    {
        title: "is reverted with one restart, which has the old binary and the old settings",
        start: THREE,
        async play(scene) {
            await scene.up(everywhere(BEFORE));
            const starts = watchStarts(scene, (start) => start.includes("new"));
            assert.match(await scene.tryUp(at(scene, NEW, everywhere(AFTER))), /rollout has stopped at c\d/);
            await scene.up(at(scene, OLD, everywhere(BEFORE)));
            assert.deepEqual(
                starts.filter((start) => start.includes("old")),
                [`${starts[0]?.slice(0, 2)} old Dropped Kept`],
            );
        },
    },
    ...["c1", "w1"].map((name) => ({
        title: `gives an undrained ${name} its old settings back together with its binary`,
        start: ONE,
        async play(scene: Scene) {
            await scene.up(everywhere(BEFORE));
            const starts = watchStarts(scene, (start) => start.startsWith(`${name} new`));
            assert.match(await scene.tryUp(at(scene, NEXT_PATCH, everywhere(AFTER))), /previous binary was restored/);
            const own = distinct(starts).filter((start) => start.startsWith(name));
            assert.deepEqual([own[0], own.at(-1)], [`${name} new Kept Added`, `${name} old Dropped Kept`]);
            assert.doesNotMatch(own.join("\n"), /old.*Added|new.*Dropped/);
            watchStarts(scene);
            await scene.up(at(scene, NEXT_PATCH, everywhere(AFTER)));
        },
    })),
    {
        title: "may drop the arguments that the new etcd rejects, and a flag of a worker that is checked early",
        start: { ...THREE, plain: false, role: "controller" },
        async play(scene) {
            const etcd = { extraArgs: { "experimental-compact-hash-check-enabled": "true" } };
            const withFlag = { args: { pool: { installFlags: ["--debug"] } } };
            await scene.up({ ...withFlag, plane: { k0sConfig: { spec: { storage: { etcd } } } } });
            rejectFlagInNewVersion("--debug");
            // As after an adoption, only the state has the worker's settings.
            const { files } = scene.sim.getHost("w1");
            files.write(
                MARKER_PATH,
                JSON.stringify({ ...JSON.parse(files.text(MARKER_PATH) ?? ""), applied: undefined }),
            );
            assert.match(await scene.tryUp(at(scene, NEW, withFlag)), /rejects the node's current flags/);
            assert.equal(runningVersion(scene.sim.getHost("c1")), OLD);
            await scene.up(at(scene, NEW, {}));
            assert.equal(runningVersion(scene.sim.getHost("w1")), NEW);
        },
    },
    {
        title: "is refused while a dropped gate would stay in k0s.yaml, and passes with the advised null",
        start: ONE,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            const gates = gatesOf(["Dropped"]).featureGates;
            c1.files.write(
                K0S_YAML,
                stringify(withField({ ...readConfig(c1, K0S_YAML) }, ["spec", "featureGates"], gates)),
            );
            await scene.up(inConfig(["Dropped"]));
            const starts = watchStarts(scene);
            assert.match(await scene.preview(at(scene, NEW, {})), /dropped spec.featureGates[^]*set it to `null`/);
            await scene.up(at(scene, NEW, { plane: { k0sConfig: withField({}, ["spec", "featureGates"], null) } }));
            assert.deepEqual(starts, ["c1 new", "w1 new"]);
        },
    },
    {
        title: "restores the ClusterConfig object together with the first controller's binary",
        start: { ...ONE, pools: {} },
        async play(scene) {
            new Manifests(scene.sim.cluster);
            await scene.up(dynamic(BEFORE));
            watchStarts(scene, (start) => start.includes("new"));
            assert.match(await scene.tryUp(at(scene, NEXT_PATCH, dynamic(AFTER))), /with its old settings/);
            assert.deepEqual(objectOf(scene).match(/Dropped|Kept|Added/g), BEFORE);
        },
    },
    {
        title: "restarts a worker once that only follows the controllers, although Pulumi plans it first",
        start: ONE,
        async play(scene) {
            await scene.up(everywhere(BEFORE));
            const starts = watchStarts(scene);
            const edit = everywhere(AFTER);
            await scene.up({ ...edit, plane: { ...edit.plane, k0s: upgradeTo(scene.sim, NEW).k0s } });
            assert.deepEqual(starts, ["c1 new Kept Added", "w1 new Kept Added"]);
        },
    },
    ...Object.entries(WRITES).flatMap(([write, matches]) =>
        ["a reboot", "a revert"].map((sequel) => ({
            title: `survives a kill after ${write}, and ${sequel}`,
            start: ONE,
            async play(scene: Scene) {
                await scene.up(everywhere(BEFORE));
                const starts = watchStarts(scene);
                killAfter(scene, matches);
                await scene.tryUp(at(scene, NEW, everywhere(AFTER)));
                assert.equal(starts.length, 0);
                const isReverted = sequel === "a revert";
                await (isReverted ? scene.wait(LOCK_EXPIRY) : reboot(scene, "c1"));
                await scene.up(isReverted ? everywhere(BEFORE) : at(scene, NEW, everywhere(AFTER)));
                assert.doesNotMatch(starts.join("\n"), /old.*Added|new.*Dropped/);
                assert.equal(
                    starts.findLast((start) => start.startsWith("c1")),
                    isReverted ? "c1 old Dropped Kept" : "c1 new Kept Added",
                );
                assert.equal(runningVersion(scene.sim.getHost("w1")), isReverted ? OLD : NEW);
            },
        })),
    ),
    {
        title: "restores the only controller after a kill and a reboot, if the old version needs the dropped setting",
        start: ONE,
        async play(scene) {
            await scene.up(inConfig(BEFORE));
            const starts = watchStarts(scene, (start) => start === "c1 old Kept");
            killAfter(scene, WRITES["k0s.yaml is first written"] ?? isSwap);
            await scene.tryUp(at(scene, NEW, inConfig(AFTER)));
            await reboot(scene, "c1");
            await scene.up(at(scene, NEW, inConfig(AFTER)));
            assert.deepEqual(distinct(starts).slice(0, 3), ["c1 old Kept", "c1 old Dropped Kept", "c1 new Kept Added"]);
        },
    },
    {
        title: "restores the only controller's binary and settings in a revert, after a kill during a patch's crash",
        start: ONE,
        async play(scene) {
            await scene.up(inConfig(BEFORE));
            const starts = watchStarts(scene, (start) => start.startsWith("c1 new"));
            killAfter(scene, isRestart);
            await scene.tryUp(at(scene, NEXT_PATCH, inConfig(AFTER)));
            await scene.wait(LOCK_EXPIRY);
            await scene.up(at(scene, OLD, inConfig(BEFORE)));
            assert.equal(starts.at(-1), "c1 old Dropped Kept");
            assert.doesNotMatch(starts.join("\n"), /old.*Added/);
        },
    },
    {
        title: "advises a revert that works if a new minor version keeps the only controller down",
        start: ONE,
        async play(scene) {
            const starts = watchStarts(scene, (start) => start.startsWith("c1 new"));
            await scene.tryUp(at(scene, NEW, {}));
            const error = await scene.tryUp(at(scene, NEW, {}));
            assert.match(error, /has not come up since its upgrade.*revert `k0s.version` to v1\.36\.3/s);
            assert.doesNotMatch(error, /timeouts\.api/);
            assert.deepEqual(distinct(starts), ["c1 new"]);
            await scene.up(at(scene, OLD, {}));
            assert.deepEqual(
                [starts.at(-1), scene.sim.getHost("c1").files.list("/usr/local/bin")],
                ["c1 old", ["k0s"]],
            );
        },
    },
    {
        title: "keeps a new minor version on the only controller if it has run etcd",
        start: ONE,
        async play(scene) {
            const starts = watchStarts(scene, (start) => start.startsWith("c1 new"));
            await scene.tryUp(at(scene, NEW, {}));
            scene.sim.getHost("c1").files.write("/var/lib/k0s/bin/etcd", "a newer etcd");
            assert.match(await scene.tryUp(at(scene, OLD, {})), /may have run \S+etcd, so its data may be unreadable/);
            assert.deepEqual(distinct(starts), ["c1 new"]);
        },
    },
    {
        title: "restores the only controller after a kill during its restart with a harmful addition",
        start: ONE,
        async play(scene) {
            await scene.up(inConfig(BEFORE));
            const starts = watchStarts(scene);
            killAfter(scene, isRestart);
            await scene.tryUp(at(scene, NEW, inConfig(["Kept", "Typo"])));
            await scene.wait(LOCK_EXPIRY);
            await scene.up(at(scene, NEW, inConfig(AFTER)));
            assert.deepEqual(distinct(starts).slice(0, 3), ["c1 new Kept Typo", "c1 new Kept", "c1 new Kept Added"]);
        },
    },
]);
