import assert from "node:assert/strict";
import { readField } from "../../../../provider/model/settings/config-fields";
import { serviceActionOf } from "../../../world/engine/events";
import type { Scene } from "../../../world/engine/scene";
import type { SceneProgram } from "../../../world/engine/scene-program";
import { controllersOf, holdersOf, K0S_YAML, storedDrift, withSpec } from "../../../world/engine/settings";
import type { SimHost } from "../../../world/sim";
import { defineResource } from "../../../world/sim/apps/custom-resources";
import { Manifests } from "../../../world/sim/k0s/manifests";
import { readConfig } from "../../../world/sim/k0s/node-config";
import { helmChart, patchCoreDns, withCharts } from "../../../world/support/k0s-config";
import { describeScenes } from "../../../world/engine/describe-scenes";
import { editConfig, editFile, editUnit } from "../../../world/engine/drift/manual-edits";
import { keyFileWith } from "../../../world/support/key-file";

const THREE = { cp: "c1 c2 c3", role: "controller", pools: { pool: "w1" } } as const;
const MAX_AGE = "spec.api.extraArgs.audit-log-maxage";
const EVENT_TTL = "spec.api.extraArgs.event-ttl";
const API_ARGS = { api: { extraArgs: { "audit-log-maxage": "30" } } };
const EDITED = `c2: ${MAX_AGE} in k0s.yaml differs from the program`;

async function refreshedDrift(scene: Scene): Promise<string[]> {
    assert.equal(await scene.refresh(), "");
    return storedDrift(scene);
}

function valueOn({ sim }: Scene, name: string, field: string): unknown {
    return readField(readConfig(sim.getHost(name), K0S_YAML), field.split("."));
}

/** Runs an `up`, and returns the hosts on which it restarted k0s. */
async function restartsOfUp(scene: Scene, program: Partial<SceneProgram>): Promise<string> {
    const since = scene.sim.events.length;
    await scene.up(program);
    const restarts = scene.sim.events.slice(since).filter((event) => serviceActionOf(event) === "restart");
    return restarts.map(({ host }) => host).join(" ");
}

async function restartK0s(scene: Scene, host: SimHost): Promise<void> {
    host.stopService();
    host.startService();
    await scene.wait(60);
}

/** Makes the next `up` adopt the nodes as if no stack had managed them. */
function forgetNodes({ sim, stack }: Scene): void {
    stack.state.clear();
    for (const host of sim.hosts) host.files.removeTree("/etc/pulumi-mke");
}

describeScenes("declared values that differ on the host", __filename, [
    {
        title: "an adopted node keeps the values that it never had, reports them, and gets back those that it had",
        start: THREE,
        async play(scene) {
            const [c2, w1] = [scene.sim.getHost("c2"), scene.sim.getHost("w1")];
            forgetNodes(scene);
            editConfig(c2, MAX_AGE, "30");
            editConfig(c2, EVENT_TTL, "own-secret");
            editUnit(w1, (text) => `${text.replace(/^ExecStart=.*/m, "$& --debug=true")}Environment="GOGC=50"\n`);
            await restartK0s(scene, w1);
            w1.files.write("/etc/motd", "hello");
            const worker = {
                installFlags: ["--debug", "--iptables-mode=nft"],
                environment: { GOGC: "50" },
                files: { "/etc/motd": { content: "hello" }, "/etc/issue": { content: "hello" } },
                taints: ["tier=a:NoSchedule"],
            };
            const extraArgs = { "audit-log-maxage": "30", "event-ttl": "declared-secret" };
            const program = { per: { c2: { k0sConfig: { spec: { api: { extraArgs } } } } }, args: { pool: worker } };
            const isNeverHad = (drift: string): boolean => drift.includes("keeps its own values");
            /** Checks the drift of the values that the nodes never had, and returns the rest. */
            const otherDrift = async (): Promise<string[]> => {
                const drift = await refreshedDrift(scene);
                assert.deepEqual(
                    drift.filter(isNeverHad).map((entry) => /program's: (.*?)\. To /.exec(entry)?.[1]),
                    [EVENT_TTL, "--iptables-mode, taint tier:NoSchedule", "/etc/issue"],
                );
                assert.doesNotMatch(scene.log.join("\n"), /-secret/);
                return drift.filter((entry) => !isNeverHad(entry));
            };
            await scene.up(program);
            assert.match(scene.warnings, /program's\s+spec\.api\.extraArgs\.event-ttl\n/);
            assert.match(scene.warnings, /program's\s+--iptables-mode, \/etc\/issue, taint tier:NoSchedule\n/);
            assert.deepEqual(await otherDrift(), []);

            editConfig(c2, MAX_AGE, undefined);
            editUnit(w1, (text) => text.replace(" --debug=true", "").replace("GOGC=50", "GOGC=400"));
            await restartK0s(scene, w1);
            editFile(w1, "/etc/motd", () => "goodbye");
            const reported =
                "w1: not repaired by up: file /etc/motd differs from the program (pulumi-mke did not create it)";
            assert.deepEqual(await otherDrift(), [
                EDITED,
                "w1: flag --debug of the k0s service differs from the program",
                reported,
                "w1: variable GOGC of the k0s service differs from the program",
            ]);
            assert.equal(await restartsOfUp(scene, program), "c2 w1");
            const [, copy = ""] = /its copy is (\S+)/.exec(scene.warnings) ?? [];
            assert.doesNotMatch(c2.files.text(copy) ?? assert.fail("there is no copy"), /maxage/);
            assert.deepEqual([valueOn(scene, "c2", MAX_AGE), valueOn(scene, "c2", EVENT_TTL)], ["30", "own-secret"]);
            assert.deepEqual(
                ["debug", "iptables-mode"].map((name) => w1.units.installed?.flag(name)),
                ["true", undefined],
            );
            assert.deepEqual(await otherDrift(), [reported]);
        },
    },
    {
        title: "a restored value that harms the cluster is rolled back to the manual one",
        start: THREE,
        async play(scene) {
            const spec = { ...API_ARGS, ...patchCoreDns("Deployment", "broken") };
            await scene.up(withSpec(spec));
            for (const { host, unit } of controllersOf(scene)) {
                editConfig(host, "spec.network.coreDNS", patchCoreDns("Deployment", "hotfix").network.coreDNS);
                if (host.name === "c3") editConfig(host, MAX_AGE, "1");
                unit.crash("restarted");
                await scene.wait(60);
            }
            scene.sim.cluster.leader.holder = controllersOf(scene).at(-1);
            const manifests = new Manifests(scene.sim.cluster);
            await scene.wait(30);
            assert.equal((await refreshedDrift(scene)).length, 4);
            assert.match(
                await scene.tryUp(withSpec(spec)),
                /old settings were restored on c3, c1, c2, and the cluster works/,
            );
            assert.deepEqual([manifests.isDnsWorking, holdersOf(scene, "broken")], [true, []]);
            assert.deepEqual(
                ["c1", "c2", "c3"].map((name) => valueOn(scene, name, MAX_AGE)),
                ["30", "30", "1"],
            );
        },
    },
    {
        title: "a restore that is killed before its restart is finished by the next run",
        start: THREE,
        async play(scene) {
            await scene.up(withSpec(API_ARGS));
            editConfig(scene.sim.getHost("c2"), MAX_AGE, "1");
            await scene.refresh();
            scene.once((event) => serviceActionOf(event) === "reread", scene.kill);
            await scene.tryUp(withSpec(API_ARGS));
            assert.equal(await restartsOfUp(scene, withSpec(API_ARGS)), "c2");
            assert.deepEqual([await refreshedDrift(scene), valueOn(scene, "c2", MAX_AGE)], [[], "30"]);
        },
    },
    {
        title: "under dynamic configuration, the ClusterConfig object counts, and is restored without a restart",
        start: THREE,
        async play(scene) {
            const manifests = new Manifests(scene.sim.cluster);
            const program = withSpec(withCharts(helmChart("ingress")), { installFlags: ["--enable-dynamic-config"] });
            await scene.up(program);
            editConfig(scene.sim.getHost("c2"), "spec.extensions", undefined);
            assert.deepEqual(await refreshedDrift(scene), []);
            const spec = withCharts(helmChart("ingress", "2.0.0"), helmChart("theirs"));
            scene.sim.cluster.store.update(manifests.configs, "k0s", (object) => (object.spec = spec), "kube-system");
            await scene.wait(30);
            assert.match(String(await refreshedDrift(scene)), /charts\[ingress\] in the ClusterConfig object differs/);
            assert.equal(await restartsOfUp(scene, program), "");
            assert.deepEqual(manifests.spec.extensions?.helm?.charts, [helmChart("ingress"), helmChart("theirs")]);
            assert.deepEqual(await refreshedDrift(scene), []);
        },
    },
    {
        title: "an edit of other settings and files leaves manually added keys and charts alone",
        start: { ...THREE, cp: "c1" },
        async play(scene) {
            const [c1, keys] = [scene.sim.getHost("c1"), "/etc/k0s/keys.yaml"];
            const programWith = (age: string): Partial<SceneProgram> =>
                withSpec(
                    {
                        api: { extraArgs: { "audit-log-maxage": age, "encryption-provider-config": keys } },
                        ...withCharts({ name: "db", $patch: "delete" }),
                    },
                    { files: { [keys]: { content: keyFileWith("old", "identity") }, "/etc/motd": { content: age } } },
                );
            await scene.up(programWith("30"));
            editFile(c1, keys, () => keyFileWith("new", "old", "identity"));
            editConfig(c1, "spec.extensions.helm.charts.db", helmChart("db"));
            await scene.up(programWith("60"));
            assert.deepEqual([valueOn(scene, "c1", MAX_AGE), c1.files.text("/etc/motd")], ["60", "60"]);
            assert.deepEqual(
                [c1.files.text(keys), holdersOf(scene, "example/db")],
                [keyFileWith("new", "old", "identity"), ["c1"]],
            );
            assert.equal(storedDrift(scene).length, 2);
        },
    },
    {
        title: "a value is only reported while a restart would be refused, and on MKE",
        start: THREE,
        async play(scene) {
            const program = withSpec(API_ARGS);
            const assertReported = async (reason: RegExp, next: Partial<SceneProgram> = program): Promise<void> => {
                await scene.refresh();
                assert.equal(await restartsOfUp(scene, next), "");
                assert.match(String(storedDrift(scene)), reason);
                assert.equal(valueOn(scene, "c2", MAX_AGE), "1");
            };
            await scene.up(program);
            editConfig(scene.sim.getHost("c2"), MAX_AGE, "1");
            scene.sim.getHost("c3").stopService();
            await assertReported(/c2: not repaired by up: .*another etcd member is not healthy/);
            await assertReported(/c2: not repaired by up: .*this run removes a controller/, {
                ...program,
                cp: "c1 c2 c4",
            });
            defineResource(scene.sim.cluster.store, { apiVersion: "mke.mirantis.com/v1alpha1", kind: "MkeConfig" });
            await assertReported(/c2: not repaired by up: .*on MKE/, { ...program, cp: "c1 c2 c4" });
        },
    },
]);
