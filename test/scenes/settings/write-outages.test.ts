// @sampled
import assert from "node:assert/strict";
import { RESTORE_POINT_PATH } from "../../../provider/model/settings/restore-point";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { atNth, type Matcher, serviceActionOf } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import { markerText } from "../../world/engine/queries";
import type { Scene } from "../../world/engine/scene";
import { controllersOf, holdersOf, storedDrift, withSpec } from "../../world/engine/settings";
import { RESOURCES } from "../../world/sim";
import { Manifests } from "../../world/sim/k0s/manifests";
import { StatusError } from "../../world/sim/servers/api-request";
import { editConfig } from "../../world/engine/drift/manual-edits";

const ONE = { cp: "c1", pools: { pool: "w1" }, plain: true } as const;
const THREE = { ...ONE, cp: "c1 c2 c3" } as const;
const COMPONENT = { cp: "c1 c2 c3" } as const;
const GIB = 2 ** 30;

const etcdArg = (name: string, value: number) => withSpec({ storage: { etcd: { extraArgs: { [name]: `${value}` } } } });
const apiArg = (name: string, value: string) => withSpec({ api: { extraArgs: { [name]: value } } });
const EDITS = {
    "quota-backend-bytes": etcdArg("quota-backend-bytes", GIB / 4),
    "max-request-bytes": etcdArg("max-request-bytes", 8192),
    "enable-admission-plugins": apiArg("enable-admission-plugins", "AlwaysDeny"),
    "audit-webhook-mode": apiArg("audit-webhook-mode", "blocking-strict"),
};
const QUOTA = "quota-backend-bytes";
const AUTHORIZERS = "/etc/k0s/authorizers.yaml";
const withAuthorizer = (content: string) => ({
    plane: { ...apiArg("authorization-config", AUTHORIZERS).plane, files: { [AUTHORIZERS]: { content } } },
});

const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";
const restartsOf = ({ sim }: Scene) => sim.events.filter(isRestart);

/** The database outgrows the new quota only after the early check. */
function growAtRestart(scene: Scene, count = 1): void {
    scene.on(atNth(count, isRestart, () => (scene.sim.cluster.etcd.dbSize = GIB / 3)));
}

async function killInOutage(scene: Scene, program: Parameters<Scene["tryUp"]>[0], count = 1): Promise<void> {
    growAtRestart(scene, count);
    scene.on(atNth(count, isRestart, () => scene.sim.world.clock.after(0.5, scene.kill)));
    await scene.tryUp(program);
    await scene.wait(30);
}

function assertRestored(scene: Scene, setting: string): void {
    const saved = scene.sim.hosts.filter(({ files }) => files.exists(RESTORE_POINT_PATH)).map(({ name }) => name);
    assert.deepEqual([holdersOf(scene, setting), scene.sim.cluster.etcd.alarms, saved], [[], [], []]);
}

async function assertSettlesWithoutRestart(scene: Scene, program = {}): Promise<void> {
    const { length } = restartsOf(scene);
    await scene.up(program);
    const names = controllersOf(scene).map(({ host }) => host.name);
    assert.deepEqual([leftovers(scene.sim, names), storedDrift(scene), restartsOf(scene).length], [[], [], length]);
}

const grid = Object.entries(EDITS).flatMap(([setting, edit], row) =>
    [ONE, THREE].flatMap((start, column): SceneCase[] => {
        const isEven = (row + column) % 2 === 0;
        const advice = new RegExp(
            `no longer accepts writes[^]*restored[^]*program changed spec\\S+${setting}: correct`,
        );
        return [
            {
                title: `${setting} is rolled back within a minute on the first of ${start.cp}${isEven ? "" : " @long"}`,
                start,
                async play(scene) {
                    growAtRestart(scene);
                    assert.match(await scene.tryUp(edit), advice);
                    const [change, rollback, ...others] = restartsOf(scene);
                    assert.ok(change && rollback && rollback.time - change.time < 60);
                    assert.deepEqual([rollback.host, others], [change.host, []]);
                    assert.ok(scene.warnings.split("could not be renewed").length <= 2, scene.warnings);
                    assertRestored(scene, setting);
                    await assertSettlesWithoutRestart(scene);
                },
            },
            ...["same", "reverted"].map((program) => ({
                title: `the ${program} program undoes a killed run's ${setting} on ${start.cp}${isEven === (program === "same") && row % 3 === 0 ? "" : " @long"}`,
                start,
                async play(scene: Scene) {
                    await killInOutage(scene, edit);
                    assert.equal(holdersOf(scene, setting).length, 1);
                    const since = scene.sim.now;
                    assert.equal(await scene.preview(program === "same" ? edit : {}), "");
                    if (program === "same") assert.match(await scene.tryUp(edit), advice);
                    else await scene.up();
                    assert.match(scene.warnings, /since an interrupted change. Its old settings were restored/);
                    const [, rollback, ...others] = restartsOf(scene);
                    assert.ok(rollback && rollback.time - since < 90, `${(rollback?.time ?? 0) - since} s`);
                    assert.deepEqual(others, []);
                    assertRestored(scene, setting);
                    if (program === "same") await assertSettlesWithoutRestart(scene);
                },
            })),
        ];
    }),
);

describeScenes("a change after which a controller rejects writes", __filename, [
    ...grid,
    {
        title: "a repair returns to the manual value, and declaring that value ends the matter",
        start: ONE,
        async play(scene) {
            await scene.up(EDITS[QUOTA]);
            editConfig(scene.sim.getHost("c1"), `spec.storage.etcd.extraArgs.${QUOTA}`, `${GIB}`);
            await scene.refresh();
            growAtRestart(scene);
            const error = await scene.tryUp(EDITS[QUOTA]);
            assert.match(
                error,
                /undid a manual change of \S+quota-backend-bytes: put the host's value into the program/,
            );
            assert.doesNotMatch(error, /revert/i);
            assertRestored(scene, `${GIB / 4}`);
            await assertSettlesWithoutRestart(scene, etcdArg(QUOTA, GIB));
        },
    },
    {
        title: "a quota that is exceeded only at the second restart is undone on both controllers",
        start: THREE,
        async play(scene) {
            growAtRestart(scene, 2);
            assert.match(await scene.tryUp(EDITS[QUOTA]), /restored on c\d, c\d, and the cluster works again/);
            assertRestored(scene, QUOTA);
            await assertSettlesWithoutRestart(scene);
        },
    },
    {
        title: "an alarm that is raised during the cluster's checks is rolled back too",
        start: ONE,
        async play(scene) {
            const { cluster, world } = scene.sim;
            new Manifests(cluster);
            const grow = () => world.clock.after(3, () => (cluster.etcd.dbSize = GIB / 3));
            scene.once(() => markerText(scene.sim.getHost("c1")).includes('"restart": false'), grow);
            assert.match(await scene.tryUp(EDITS[QUOTA]), /database space exceeded[^]*the cluster works again/);
            assertRestored(scene, QUOTA);
            await assertSettlesWithoutRestart(scene);
        },
    },
    {
        title: "the first controller of a component ends the outage that a killed run has left on another",
        start: COMPONENT,
        async play(scene) {
            await killInOutage(
                scene,
                { ...apiArg("v", "2"), per: { c2: EDITS[QUOTA].plane, c3: EDITS[QUOTA].plane } },
                2,
            );
            assert.equal(scene.sim.cluster.etcd.alarms.length, 1);
            assert.equal(await scene.preview(), "");
            assert.match(scene.log.join("\n"), /cp-n2: .*Effect: .*restart/);
            await scene.up();
            assertRestored(scene, QUOTA);
        },
    },
    {
        title: "a run that is killed between the rollback's restart and the disarming is finished by the next",
        start: ONE,
        async play(scene) {
            growAtRestart(scene);
            await killInOutage(scene, EDITS[QUOTA], 2);
            assert.deepEqual([holdersOf(scene, QUOTA), scene.sim.cluster.etcd.alarms.length], [[], 1]);
            await scene.up();
            assertRestored(scene, QUOTA);
        },
    },
    {
        title: "a file that the API server reloads is restored without a restart, also after a kill",
        start: ONE,
        async play(scene) {
            const { files } = scene.sim.getHost("c1");
            await scene.up(withAuthorizer("RBAC"));
            const error = await scene.tryUp(withAuthorizer("AlwaysDeny"));
            assert.match(
                error,
                /old files were restored, and writes work again.\sThe program changed \/etc\/k0s\/auth/,
            );
            assert.equal(files.text(AUTHORIZERS), "RBAC");
            scene.once(() => files.text(AUTHORIZERS) !== "RBAC", scene.kill);
            await scene.tryUp(withAuthorizer("AlwaysDeny"));
            await assertSettlesWithoutRestart(scene, withAuthorizer("RBAC"));
            assert.deepEqual([files.text(AUTHORIZERS), restartsOf(scene).length], ["RBAC", 1]);
        },
    },
    {
        title: "flags and environment return although every API server rejects all of this run's requests",
        start: THREE,
        async play(scene) {
            scene.sim.cluster.beforeRequest = () => {
                if (controllersOf(scene).some(({ config }) => config.args.join().includes("--debug")))
                    throw new StatusError(401, "Unauthorized", "Unauthorized");
            };
            const error = await scene.tryUp({ plane: { installFlags: ["--debug"], environment: { KEY: "a-secret" } } });
            assert.match(error, /401[^]*k0s runs with them\.\nThe program changed --debug, environment: correct/);
            assert.ok(scene.sim.hosts.every(({ files }) => !files.exists("/etc/pulumi-mke/k0s.env")));
            await assertSettlesWithoutRestart(scene);
        },
    },
    {
        title: "nothing is restarted once another client holds the lock",
        start: THREE,
        async play(scene) {
            scene.once(isRestart, () => {
                const take = ({ spec = {} }) => void Object.assign(spec, { holderIdentity: "other" });
                scene.sim.cluster.store.update(RESOURCES.leases, "pulumi-mke-control-plane", take, "kube-system");
            });
            const error = await scene.tryUp({ per: { c1: EDITS["max-request-bytes"].plane } });
            assert.match(error, /could not be restored: holding the lock: its Lease/);
            assert.equal(restartsOf(scene).length, 1);
        },
    },
    {
        title: "the rollback waits for the next run if it would cost the quorum",
        start: THREE,
        async play(scene) {
            const c3 = scene.sim.getHost("c3");
            scene.once(isRestart, () => scene.sim.world.clock.after(15, () => c3.stopService()));
            const edit = { per: { c1: EDITS["enable-admission-plugins"].plane } };
            assert.match(await scene.tryUp(edit), /another restart is unsafe/);
            assert.equal(restartsOf(scene).length, 1);
            c3.startService();
            await scene.wait(60);
            await scene.up();
            assertRestored(scene, "AlwaysDeny");
        },
    },
    {
        title: "a controller whose API server already rejects the test write still has its etcd checked",
        start: THREE,
        async play(scene) {
            const c3 = scene.sim.getHost("c3");
            editConfig(c3, "spec.api.extraArgs.enable-admission-plugins", "AlwaysDeny");
            c3.stopService();
            c3.startService();
            await scene.wait(60);
            const error = await scene.tryUp({ per: { c3: EDITS["max-request-bytes"].plane } });
            assert.match(error, /too large[^]*k0s runs with them/);
            assert.match(scene.warnings, /writes are only partly checked/);
        },
    },
    {
        title: "a removal deletes the restore point that a killed run has left",
        start: THREE,
        async play(scene) {
            const { files } = scene.sim.getHost("c3");
            await killInOutage(scene, { per: { c3: apiArg("v", "2").plane } });
            assert.ok(files.exists(RESTORE_POINT_PATH));
            await scene.up({ cp: "c1 c2 c4" });
            assert.deepEqual([files.exists("/etc/pulumi-mke"), restartsOf(scene).length], [false, 1]);
            await assertSettlesWithoutRestart(scene, { cp: "c1 c2 c4" });
        },
    },
    {
        title: "no rollback undoes a killed run's larger quota once the database needs it",
        start: ONE,
        async play(scene) {
            const { etcd } = scene.sim.cluster;
            const raised = etcdArg(QUOTA, 8 * GIB);
            await killInOutage(scene, raised);
            etcd.dbSize = 9 * GIB;
            assert.match(await scene.tryUp(raised), /NOSPACE/);
            assert.equal(restartsOf(scene).length, 1);
            Object.assign(etcd, { dbSize: 3 * GIB, alarms: [] });
            const denying = withSpec({
                ...raised.plane.k0sConfig.spec,
                ...EDITS["enable-admission-plugins"].plane.k0sConfig.spec,
            });
            assert.match(await scene.tryUp(denying), /k0s runs with them/);
            assertRestored(scene, "AlwaysDeny");
            await assertSettlesWithoutRestart(scene, raised);
        },
    },
    ...[2, 3].flatMap((count) =>
        ["same", "reverted"].map((program) => ({
            title: `the ${program} program undoes a killed run's quota on ${count} controllers${(count === 2) === (program === "same") ? "" : " @long"}`,
            start: THREE,
            async play(scene: Scene) {
                await killInOutage(scene, EDITS[QUOTA], count);
                assert.equal(holdersOf(scene, QUOTA).length, count);
                if (program === "same") assert.match(await scene.tryUp(EDITS[QUOTA]), /writes work again/);
                else await scene.up();
                assertRestored(scene, QUOTA);
                assert.equal(restartsOf(scene).length, 2 * count);
                if (program === "reverted") return assertSettlesWithoutRestart(scene);
                scene.sim.cluster.etcd.dbSize = GIB / 100;
                await scene.up(EDITS[QUOTA]);
                assert.deepEqual([holdersOf(scene, QUOTA).length, storedDrift(scene)], [3, []]);
            },
        })),
    ),
    {
        title: "a rollback that is not enough after a kill is not repeated, and its advice works",
        start: THREE,
        async play(scene) {
            const c1 = scene.sim.getHost("c1");
            const edit = { per: { c1: EDITS[QUOTA].plane } };
            await scene.up(edit);
            await killInOutage(scene, { per: { ...edit.per, c2: EDITS[QUOTA].plane } }, 1);
            await scene.tryUp(edit);
            assert.match(scene.warnings, /undo it in their k0s.yaml/);
            assert.match(await scene.tryUp(edit), /NOSPACE/);
            assert.equal(restartsOf(scene).length, 3);
            editConfig(c1, `spec.storage.etcd.extraArgs.${QUOTA}`, `${GIB}`);
            c1.stopService();
            c1.startService();
            await scene.wait(60);
            await scene.up();
            assertRestored(scene, `${GIB / 4}`);
            await assertSettlesWithoutRestart(scene);
        },
    },
    ...(["enable-admission-plugins", "max-request-bytes"] as const).map((setting) => ({
        title: `no controller is erased for a successor whose ${setting} rejects writes, and the corrected program joins it`,
        start: { ...THREE, role: "controller" as const },
        async play(scene: Scene) {
            const cp = "c1 c2 c3=c4";
            assert.match(
                await scene.tryUp({ cp, per: { c4: EDITS[setting].plane } }),
                /its settings make it reject writes/,
            );
            assert.deepEqual(scene.erased, []);
            await scene.up({ cp });
            assert.deepEqual([scene.erased, holdersOf(scene, setting)], [["c3"], []]);
        },
    })),
    ...[ONE, THREE].flatMap((start) =>
        ["corrected", ...(start === THREE ? ["reverted"] : [])].map((program) => ({
            title: `the ${program} program ends a replacement of ${start.cp} by controllers that reject writes`,
            start: { ...start, role: "controller" as const },
            async play(scene: Scene) {
                const cp = start === ONE ? "c1=c4" : "c1=c4 c2=c5 c3=c6";
                const { length } = scene.sim.members();
                const error = await scene.tryUp({ cp, ...EDITS["enable-admission-plugins"] });
                assert.match(error, /reject writes[^]*Correct its `k0sConfig`/);
                assert.deepEqual([scene.sim.members().length, scene.erased], [length + 1, []]);
                const next = program === "corrected" ? { cp } : {};
                assert.equal(await scene.preview(next), "");
                await scene.up(next);
                assert.deepEqual([scene.sim.members().length, holdersOf(scene, "AlwaysDeny")], [length, []]);
            },
        })),
    ),
    {
        title: "one run ends a killed run's outage and replaces the controller that was restarting",
        start: { ...THREE, role: "controller" },
        async play(scene) {
            await killInOutage(scene, EDITS[QUOTA], 3);
            const program = { cp: "c1=c4 c2=c5 c3" };
            assert.equal(await scene.preview(program), "");
            await scene.up(program);
            assert.deepEqual([scene.erased.toSorted(), storedDrift(scene)], [["c1", "c2"], []]);
            assertRestored(scene, QUOTA);
        },
    },
    {
        title: "after a kill, the same program does not try the setting on a controller with other flags",
        start: THREE,
        async play(scene) {
            const per = { c1: { installFlags: ["--debug"] }, c2: { installFlags: ["--verbose"] } };
            const edit = { ...EDITS["max-request-bytes"], per };
            await killInOutage(scene, edit);
            assert.match(await scene.tryUp(edit), /writes work again/);
            assert.equal(restartsOf(scene).length, 2);
        },
    },
    {
        title: "an alarm from before the change stays",
        start: ONE,
        async play(scene) {
            const { etcd } = scene.sim.cluster;
            etcd.alarms = [{ memberId: 1n, alarm: "NOSPACE" }];
            assert.match(await scene.tryUp(apiArg("v", "2")), /NOSPACE/);
            assert.deepEqual([etcd.alarms.length, restartsOf(scene)], [1, []]);
        },
    },
]);
