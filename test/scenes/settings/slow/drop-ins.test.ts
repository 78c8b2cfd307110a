import assert from "node:assert/strict";
import { isScript } from "../../../world/engine/events";
import { ran, type Scene } from "../../../world/engine/scene";
import { resetHost } from "../../../world/sim/scripts/k0s";
import { DROP_IN, isRestart, LEGACY_DROP_IN, NEXT_PATCH, upgradeTo } from "../../../world/support/upgrade";
import { describeScenes } from "../../../world/engine/describe-scenes";

const start = { cp: "c1", pools: { pool: "w1 w2" }, all: { triggers: [0] } };
const TYPO = "[debug]\npassword = hunter2\n";
const LEGACY_REGISTRY =
    'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry]\nconfig_path = "/etc/containerd/certs.d"\n';
const CURRENT_REGISTRY =
    'version = 3\n[plugins."io.containerd.cri.v1.images".registry]\nconfig_path = "/etc/containerd/certs.d"\n';
const WITH_W3 = { pools: { pool: "w1 w2 w3" } };
const withDropIn = (content: string) => ({ files: { [DROP_IN]: { content } } });
const hostsWith = ({ sim }: Scene, path: string): string[] =>
    sim.hosts.filter(({ files }) => files.exists(path)).map(({ name }) => name);

describeScenes("a containerd drop-in", __filename, [
    {
        title: "that k0s would reject reaches no node, also in a retry, until it is corrected",
        start,
        async play(scene) {
            for (const [content, error] of [
                [LEGACY_DROP_IN, /runtime.toml is in containerd 1 format[^]*Nothing was changed/],
                [TYPO, /runtime.toml is not valid TOML \(line 2\)/],
                [TYPO, /not valid TOML/],
                ["[debug]\nlevel = 1 # hunter2\n", /containerd cannot load \S+ \(line 2\)[^]*Nothing was changed/],
            ] as const) {
                const errors = await scene.tryUp({ all: withDropIn(content) });
                assert.match(errors, error);
                assert.doesNotMatch(errors + scene.log.join(), /hunter2/);
                assert.deepEqual(hostsWith(scene, DROP_IN), []);
            }
            await scene.up();
            await scene.up({ all: withDropIn("version = 3\n") });
            assert.deepEqual(hostsWith(scene, DROP_IN), ["c1", "w1", "w2"]);
        },
    },
    {
        title: "that k0s would reject keeps a host from joining",
        start,
        async play(scene) {
            const program = { pools: { pool: "w1 w2 w3" }, per: { w3: withDropIn(LEGACY_DROP_IN) } };
            assert.match(await scene.tryUp(program), /containerd 1 format[^]*Nothing was changed/);
            assert.deepEqual(hostsWith(scene, DROP_IN), []);
        },
    },
    {
        title: "is not checked for a controller without a kubelet",
        start: { cp: "c1", role: "controller", balancer: "none" },
        async play(scene) {
            await scene.up({ plane: withDropIn(TYPO) });
            await scene.refresh();
            assert.equal(scene.warnings, "");
        },
    },
    {
        title: "that is already on a host is reported by a refresh, and blocks only a restart",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const { files } = scene.sim.getHost("w1");
            files.write(DROP_IN, LEGACY_DROP_IN);
            await scene.refresh();
            assert.match(scene.warnings, /next start: .*runtime.toml is in containerd 1 format/);
            const harmless = { labels: { zone: "a" }, files: { "/etc/motd": { content: "hello" } } };
            await scene.up({ args: { pool: harmless } });
            const restart = { args: { pool: { restartTriggers: [1] } } };
            assert.match(await scene.tryUp(restart), /containerd 1 format[^]*Nothing was changed/);
            assert.deepEqual(scene.sim.events.filter(isRestart), []);
            files.write(DROP_IN, "version = 3\n");
            await scene.up(restart);
        },
    },
    {
        title: "on the host keeps `--ignore-pre-flight-checks` from being removed, also after maintenance commands",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const { files, units } = scene.sim.getHost("w1");
            await scene.up({ args: { pool: { installFlags: ["--ignore-pre-flight-checks"] } } });
            files.write(DROP_IN, LEGACY_DROP_IN);
            const { daemon } = units;
            assert.match(await scene.tryUp(), /next start\n.*containerd 1 format[^]*Nothing was changed/);
            const maintenance = { id: "1", reboot: "never" as const, commands: ["echo patch"] };
            assert.match(await scene.tryUp({ args: { pool: { maintenance } } }), /next start\n.*containerd 1 format/);
            assert.ok(units.daemon === daemon, "k0s was restarted");
            files.remove(DROP_IN);
            await scene.up({ args: { pool: { maintenance } } });
        },
    },
    {
        title: "is checked after the maintenance commands, which may correct it, and before the reboot",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const { files } = scene.sim.getHost("w1");
            const withCommand = (id: string) => ({
                args: { pool: { maintenance: { id, reboot: "always" as const, commands: [`echo ${id}`] } } },
            });
            scene.once(ran("echo damage"), () => files.write(DROP_IN, LEGACY_DROP_IN));
            assert.match(await scene.tryUp(withCommand("damage")), /next start\n.*containerd 1 format/);
            assert.ok(scene.usable.includes("w1"));
            scene.once(ran("echo correct"), () => files.write(DROP_IN, "version = 3\n"));
            await scene.up(withCommand("correct"));
        },
    },
    {
        title: "that was damaged on the host blocks no restart that also restores or deletes it",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const valid = withDropIn("version = 3\n");
            await scene.up({ args: { pool: valid } });
            scene.sim.getHost("w1").files.write(DROP_IN, TYPO);
            await scene.up({ args: { pool: { ...valid, restartTriggers: [1] } } });
            scene.sim.getHost("w1").files.write(DROP_IN, TYPO);
            await scene.up({ args: { pool: { restartTriggers: [2] } } });
            assert.deepEqual(hostsWith(scene, DROP_IN), []);
        },
    },
    {
        title: "on the host stops an upgrade before its restart, even if maintenance commands follow",
        start: { cp: "c1", role: "controller", balancer: "none", pools: { pool: "w1" } },
        async play(scene) {
            scene.sim.getHost("w1").files.write(DROP_IN, LEGACY_DROP_IN);
            const maintenance = { id: "1", reboot: "never" as const, commands: ["echo patch"] };
            const errors = await scene.tryUp({
                all: upgradeTo(scene.sim, NEXT_PATCH),
                args: { pool: { maintenance } },
            });
            assert.match(errors, /containerd 1 format/);
            assert.ok(!scene.sim.events.filter(isRestart).some(({ host }) => host === "w1"));
        },
    },
    {
        title: "that a join would copy from a controller is refused until `files` replaces it",
        remainingDrift: /^c1: .*would reject the containerd drop-in/,
        start: { cp: "c1" },
        async play(scene) {
            scene.sim.getHost("c1").files.write(DROP_IN, LEGACY_REGISTRY);
            assert.match(await scene.tryUp({ cp: "c1 c2" }), /would copy a drop-in.*\s+.*containerd 1 format/);
            assert.deepEqual(scene.sim.memberNames(), ["c1"]);
            await scene.up({ cp: "c1 c2", per: { c2: withDropIn("version = 3\n") } });
        },
    },
    {
        title: "in a new machine's image refuses its join until it is removed",
        start,
        async play(scene) {
            const [{ files }, grown] = [scene.sim.getHost("w3"), { pools: { pool: "w1 w2 w3" } }];
            files.write(DROP_IN, LEGACY_DROP_IN);
            assert.match(await scene.tryUp(grown), /containerd 1 format[^]*Nothing was changed/);
            files.remove(DROP_IN);
            await scene.up(grown);
        },
    },
    {
        title: "that a failed join wrote is deleted by the retry if `files` no longer lists it",
        start,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("w3");
            const lenient = { ...withDropIn(LEGACY_DROP_IN), installFlags: ["--ignore-pre-flight-checks"] };
            failingScripts.set("install-service", "the disk is full");
            assert.match(await scene.tryUp({ ...WITH_W3, per: { w3: lenient } }), /the disk is full/);
            failingScripts.clear();
            await scene.up(WITH_W3);
            assert.deepEqual(hostsWith(scene, DROP_IN), []);
        },
    },
    {
        title: "that the retry of a join would copy in place of a dropped entry of `files` refuses the retry",
        start,
        async play(scene) {
            const { failingScripts } = scene.sim.getHost("w3");
            scene.sim.getHost("c1").files.write(DROP_IN, LEGACY_REGISTRY);
            failingScripts.set("install-service", "the disk is full");
            const replaced = { ...WITH_W3, per: { w3: withDropIn(CURRENT_REGISTRY) } };
            assert.match(await scene.tryUp(replaced), /the disk is full/);
            failingScripts.clear();
            assert.match(await scene.tryUp(WITH_W3), /would copy a drop-in/);
        },
    },
    {
        title: "that a failed join copied refuses the retry only until the retry would copy a corrected one",
        start,
        async play(scene) {
            const [helper, { files, failingScripts }] = [scene.sim.getHost("c1"), scene.sim.getHost("w3")];
            helper.files.write(DROP_IN, LEGACY_REGISTRY);
            failingScripts.set("install-service", "the disk is full");
            const lenient = { ...WITH_W3, per: { w3: { installFlags: ["--ignore-pre-flight-checks"] } } };
            assert.match(await scene.tryUp(lenient), /the disk is full/);
            failingScripts.clear();
            // A drop-in without registry settings is not copied.
            helper.files.write(DROP_IN, "version = 3\n");
            assert.match(await scene.tryUp(WITH_W3), /containerd 1 format[^]*#configuration-files/);
            helper.files.write(DROP_IN, CURRENT_REGISTRY);
            failingScripts.set("install-service", "the disk is full");
            assert.match(await scene.tryUp(WITH_W3), /the disk is full/);
            failingScripts.clear();
            files.write(DROP_IN, LEGACY_REGISTRY);
            await scene.up({ ...WITH_W3, per: { w3: { hooks: { beforeAdd: ["echo prepare"] } } } });
            assert.equal(files.text(DROP_IN), CURRENT_REGISTRY);
        },
    },
    {
        title: "that the retry of a join would copy over its earlier copy refuses the retry",
        start,
        async play(scene) {
            const [helper, { failingScripts, units }] = [scene.sim.getHost("c1"), scene.sim.getHost("w3")];
            helper.files.write(DROP_IN, CURRENT_REGISTRY);
            failingScripts.set("install-service", "the disk is full");
            assert.match(await scene.tryUp(WITH_W3), /the disk is full/);
            assert.deepEqual(hostsWith(scene, DROP_IN), ["c1", "w3"]);
            failingScripts.clear();
            helper.files.write(DROP_IN, LEGACY_REGISTRY);
            assert.match(await scene.tryUp(WITH_W3), /would copy a drop-in/);
            assert.equal(units.installed, undefined);
        },
    },
    {
        title: "refuses the resumed join of a controller whose k0s is stopped",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            const host = scene.sim.getHost("c4");
            scene.once(ran("echo joined"), scene.kill);
            const program = { cp: "c1 c2 c3 c4", per: { c4: { hooks: { afterAdd: ["echo joined"] } } } };
            await scene.tryUp(program);
            host.stopService();
            host.files.write(DROP_IN, LEGACY_DROP_IN);
            await scene.wait();
            const since = scene.sim.events.length;
            assert.match(await scene.tryUp(program), /next start\n.*containerd 1 format/);
            assert.deepEqual(scene.sim.events.slice(since).filter(isScript("service")), []);
            host.files.remove(DROP_IN);
            await scene.up(program);
        },
    },
    {
        title: "refuses the restart with which a resumed join applies changed settings",
        start: { cp: "c1 c2 c3" },
        async play(scene) {
            const { files, failingScripts, units } = scene.sim.getHost("c4");
            const withFlags = (...installFlags: string[]) => ({
                cp: "c1 c2 c3 c4",
                per: { c4: { installFlags, hooks: { afterAdd: ["echo joined"] } } },
            });
            failingScripts.set("run-command", "the hook failed");
            assert.match(await scene.tryUp(withFlags("--ignore-pre-flight-checks")), /the hook failed/);
            failingScripts.clear();
            files.write(DROP_IN, LEGACY_DROP_IN);
            const { daemon } = units;
            assert.match(await scene.tryUp(withFlags()), /next start\n.*containerd 1 format/);
            assert.ok(units.daemon === daemon, "k0s was restarted");
            files.remove(DROP_IN);
            await scene.up(withFlags());
            assert.doesNotMatch(String(units.installed?.args), /ignore-pre-flight-checks/);
        },
    },
    {
        title: "is checked after `hooks.beforeAdd`, which may correct it",
        start,
        async play(scene) {
            const { files, units } = scene.sim.getHost("w3");
            const program = { ...WITH_W3, per: { w3: { hooks: { beforeAdd: ["echo prepare"] } } } };
            files.write(DROP_IN, LEGACY_DROP_IN);
            assert.match(await scene.tryUp(program), /next start\n.*containerd 1 format/);
            assert.equal(units.installed, undefined);
            scene.once(ran("echo prepare"), () => files.write(DROP_IN, "version = 3\n"));
            await scene.up(program);
        },
    },
    {
        title: "that `files` created blocks no reinstall, whose removal deletes it",
        start,
        async play(scene) {
            await scene.up({ per: { w1: withDropIn("version = 3\n") } });
            scene.sim.getHost("w1").files.write(DROP_IN, LEGACY_DROP_IN);
            await scene.up({ per: { w1: { triggers: [1] } } });
            assert.deepEqual([scene.erased, hostsWith(scene, DROP_IN)], [["w1"], []]);
        },
    },
    {
        title: "that `files` created blocks no rebuild of a worker that was reset by hand",
        start,
        async play(scene) {
            const host = scene.sim.getHost("w1");
            await scene.up({ per: { w1: withDropIn("version = 3\n") } });
            host.stopService();
            resetHost(host, "/var/lib/k0s", "/var/lib/k0s/kubelet");
            host.files.write(DROP_IN, LEGACY_DROP_IN);
            await scene.wait();
            assert.equal(await scene.refresh(), "");
            await scene.up();
            assert.deepEqual([scene.usable.includes("w1"), hostsWith(scene, DROP_IN)], [true, []]);
        },
    },
    {
        title: "that the host had before `files` listed it refuses a reinstall, whose removal keeps it",
        start,
        async play(scene) {
            const { files } = scene.sim.getHost("w1");
            files.write(DROP_IN, "version = 3\n");
            await scene.up({ per: { w1: withDropIn("version = 3\n") } });
            files.write(DROP_IN, LEGACY_DROP_IN);
            assert.match(await scene.tryUp({ per: { w1: { triggers: [1] } } }), /not removed.*\n.*containerd 1 format/);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "that a reinstall would copy in place of the deleted one refuses the removal",
        start,
        async play(scene) {
            await scene.up({ per: { w1: withDropIn("version = 3\n") } });
            scene.sim.getHost("c1").files.write(DROP_IN, LEGACY_REGISTRY);
            assert.match(
                await scene.tryUp({ per: { w1: { triggers: [1] } } }),
                /not removed.*\n.*would copy a drop-in/,
            );
            assert.deepEqual(scene.erased, []);
        },
    },
]);
