// @sampled
import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { atNth, type Matcher, serviceActionOf } from "../../world/engine/events";
import { markerText } from "../../world/engine/queries";
import type { Scene } from "../../world/engine/scene";
import { controllersOf, holdersOf, withSpec } from "../../world/engine/settings";
import { upgradeTo } from "../../world/support/upgrade";
import { RESOURCES } from "../../world/sim";
import { BROKEN_KMS_SOCKET } from "../../world/sim/k0s/encryption";

const ONE = { cp: "c1", pools: { pool: "w1" }, plain: true } as const;
const THREE = { ...ONE, cp: "c1 c2 c3" } as const;
const FILE = "/etc/k0s/encryption.yaml";

/** Each secret begins with `secretOf`. */
const aes = (name: string, secret = `secretOf${Buffer.alloc(18, name).toString("base64")}`) => ({
    aescbc: { keys: [{ name, secret }] },
});
const kms = (endpoint: string) => ({ kms: { apiVersion: "v2", name: "cloud", endpoint } });
const [PLAIN, KEY1, KEY2] = [{ identity: {} }, aes("key1"), aes("key2")];
const [KMS, OTHER_KMS] = [kms("unix:///run/kms.sock"), kms(BROKEN_KMS_SOCKET)];
const fileWith = (providers: readonly object[], resource = "secrets") =>
    JSON.stringify({
        apiVersion: "apiserver.config.k8s.io/v1",
        kind: "EncryptionConfiguration",
        resources: [{ resources: [resource], providers }],
    });
/** These edits restart nothing. */
const RELOADING = { trigger: "fixed", args: { "encryption-provider-config-automatic-reload": "true" } };
const SHORT_KEY = aes("key2", "secretOf");

interface Options {
    /** By default, each list of providers restarts k0s. */
    readonly trigger?: unknown;
    readonly path?: string;
    readonly args?: object;
    readonly resource?: string;
}

function withKeys(providers: readonly object[], { trigger = providers, path = FILE, args, resource }: Options = {}) {
    const version = Buffer.from(JSON.stringify(trigger)).reduce((sum, byte) => (sum * 31 + byte) % 99991, 0);
    return withSpec(
        { api: { extraArgs: { "encryption-provider-config": path, ...args } } },
        {
            files: { [path]: { content: fileWith(providers, resource) } },
            restartTriggers: [`${version}`],
        },
    );
}

const isRestart: Matcher = (event) => serviceActionOf(event) === "restart";
const filesOf = (scene: Scene) => controllersOf(scene).map(({ host }) => host.files.text(FILE));

function writeSecret({ sim: { cluster } }: Scene, name: string): void {
    cluster.store.create(RESOURCES.secrets, { metadata: { namespace: "shop", name } });
}

function rewriteSecrets({ sim: { cluster } }: Scene): void {
    for (const secret of cluster.store.list(RESOURCES.secrets)) cluster.encryption.onWritten(secret);
}

/** Leaves one Secret, which is encrypted with the first of the providers. */
async function encryptWith(scene: Scene, providers: readonly object[]): Promise<void> {
    writeSecret(scene, "db");
    await scene.up(withKeys([...providers, PLAIN]));
    rewriteSecrets(scene);
    await scene.up(withKeys(providers));
}

function assertReadable(scene: Scene): void {
    const errors = controllersOf(scene).flatMap((daemon) => scene.sim.cluster.encryption.findCacheError(daemon) ?? []);
    assert.deepEqual(errors, []);
}

async function assertRefused(scene: Scene, program: Parameters<Scene["tryUp"]>[0], reason: RegExp): Promise<void> {
    const stateOf = () => [filesOf(scene), scene.sim.events.filter(isRestart).length];
    const before = stateOf();
    assert.match(await scene.preview(program), reason);
    const errors = await scene.tryUp(program);
    assert.match(errors, reason);
    assert.doesNotMatch(errors + scene.log.join("\n") + markerText(scene.sim.getHost("c1")), /secretOf/);
    assert.deepEqual(stateOf(), before);
}

describeScenes("a change of the encryption keys", __filename, [
    {
        title: "the guide's steps enable, rotate and retire without a warning or an unreadable Secret",
        start: THREE,
        async play(scene) {
            let count = 0;
            scene.on((event) => {
                if (!isRestart(event)) return;
                for (const writer of controllersOf(scene).filter(({ isApiRunning }) => isApiRunning)) {
                    const { store, encryption } = scene.sim.cluster;
                    const metadata = { namespace: "shop", name: `s${(count += 1)}` };
                    encryption.onWritten(store.create(RESOURCES.secrets, { metadata }), writer);
                }
                assertReadable(scene);
            });
            const steps = [[PLAIN, KEY1], [KEY1, PLAIN], "rewrite", [KEY1, KEY2], [KEY2, KEY1], "rewrite", [KEY2]];
            for (const step of steps) {
                if (typeof step === "string") rewriteSecrets(scene);
                else await scene.up(withKeys(step));
                assert.doesNotMatch(scene.warnings, /first key|only when it starts/);
            }
            assert.ok(count >= 30, `${count} Secrets`);
            assertReadable(scene);
        },
    },
    {
        title: "identity can go under a wildcard once the objects are rewritten, although etcd keeps internal values in plain text",
        start: ONE,
        async play(scene) {
            const all = { resource: "*.*" };
            writeSecret(scene, "db");
            await scene.up(withKeys([KEY1, PLAIN], all));
            await assertRefused(scene, withKeys([KEY1], all), /secrets: identity is dropped/);
            rewriteSecrets(scene);
            await scene.up(withKeys([KEY1], all));
            assertReadable(scene);
        },
    },
    {
        title: "a key that Kubernetes rejects reaches no controller, although no restart would reveal it",
        start: THREE,
        async play(scene) {
            await scene.up(withKeys([KEY1, PLAIN], RELOADING));
            const reason =
                /could not start with \S+encryption.yaml[^]*providers\[1].aescbc.keys\[0].secret .* but has 6/;
            await assertRefused(scene, withKeys([KEY1, SHORT_KEY, PLAIN], RELOADING), reason);
            await scene.up(withKeys([KEY1, KEY2, PLAIN], RELOADING));
            assert.deepEqual(new Set(filesOf(scene)), new Set([fileWith([KEY1, KEY2, PLAIN])]));
            await scene.up(withKeys([KEY1, KEY2, PLAIN, { aesgmc: {} }], RELOADING));
            assert.match(scene.warnings, /unknown provider in resources\[0].providers\[3]/);
        },
    },
    {
        title: "an invalid file that a server could not reload stops a restart and a join, until it is corrected on the host",
        start: ONE,
        async play(scene) {
            const program = withKeys([KEY1, PLAIN], RELOADING);
            await scene.up(program);
            scene.sim.getHost("c1").files.write(FILE, fileWith([SHORT_KEY, KEY1, PLAIN]), 0o600);
            await scene.wait(180);
            await assertRefused(scene, withKeys([KEY1, PLAIN], { ...RELOADING, trigger: "again" }), /could not start/);
            const inherited = { ...program, cp: "c1 c4", per: { c4: { files: {}, k0sConfig: {} } } };
            await assertRefused(scene, inherited, /could not start/);
            scene.sim.getHost("c1").files.write(FILE, fileWith([KEY1, PLAIN]), 0o600);
            await scene.up(withKeys([KEY1, PLAIN], { ...RELOADING, trigger: "again" }));
            await scene.up(inherited);
            assert.equal(scene.sim.getHost("c4").files.text(FILE), fileWith([KEY1, PLAIN]));
        },
    },
    {
        title: "a first key that the server has rejected does not count as used, so the program can correct its secret",
        start: ONE,
        async play(scene) {
            await scene.up(withKeys([KEY1, PLAIN], RELOADING));
            scene.sim.getHost("c1").files.write(FILE, fileWith([SHORT_KEY, KEY1, PLAIN]), 0o600);
            await scene.wait(180);
            await assertRefused(scene, withKeys([KEY2, PLAIN], RELOADING), /key1 is dropped/);
            await scene.up(withKeys([KEY2, KEY1, PLAIN], RELOADING));
            assert.deepEqual(filesOf(scene), [fileWith([KEY2, KEY1, PLAIN])]);
        },
    },
    {
        title: "enabling encryption in one edit passes with a warning, but not without identity",
        start: THREE,
        async play(scene) {
            writeSecret(scene, "db");
            await assertRefused(
                scene,
                withKeys([KEY1]),
                /identity is dropped, but is used by \d+ stored[^]*last provider/,
            );
            await scene.up(withKeys([KEY1, PLAIN]));
            assert.match(scene.warnings, /aescbc:key1 is the first key for secrets, but is not loaded on c\d, c\d\n/);
        },
    },
    {
        title: "a replaced key, a new secret under an old name and a new path without the key are refused",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            const dropped = /secrets: aescbc:key1 is dropped, but is used by \d+ stored values?, c\d for its writes/;
            await assertRefused(scene, withKeys([KEY2]), dropped);
            await assertRefused(scene, withKeys([aes("key1", "secretOf".repeat(4))]), /key1 gets another secret/);
            await assertRefused(scene, withKeys([KEY2], { path: "/etc/k0s/other.yaml" }), dropped);
            await scene.up(withKeys([KEY2, KEY1]));
            await assertRefused(scene, withKeys([KEY2]), /key1 is dropped, but is used by \d+ stored values?\n/);
        },
    },
    {
        title: "a file that no server has loaded can be reverted, and its old first key cannot be dropped",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            const unloaded = (providers: object[]) => withKeys(providers, { trigger: [KEY1] });
            await scene.up(unloaded([KEY2, KEY1]));
            assert.match(scene.warnings, /loads \S+ only when it starts: change `restartTriggers`/);
            for (const { metadata } of scene.sim.cluster.store.list(RESOURCES.secrets))
                scene.sim.cluster.store.delete(RESOURCES.secrets, metadata.name, metadata.namespace);
            await assertRefused(scene, unloaded([KEY2]), /key1 is dropped, but is used by c\d for its writes/);
            await scene.up(unloaded([KEY1]));
        },
    },
    {
        title: "a key stays while it is unknown what a server has loaded, until a restart shows it",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY2, KEY1]);
            scene.sim.getHost("c3").files.write(FILE, fileWith([KEY2, KEY1]), 0o600);
            await assertRefused(scene, withKeys([KEY2]), /key1 is dropped, but is used by c3, unless it has loaded/);
            await scene.up(withKeys([KEY2, KEY1], { trigger: "again" }));
            await scene.up(withKeys([KEY2]));
        },
    },
    {
        title: "a new controller with another key is refused before it joins",
        start: ONE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            scene.addMachine("c4");
            await assertRefused(scene, { ...withKeys([KEY2]), cp: "c4" }, /key1 is dropped/);
            assert.deepEqual([scene.sim.cluster.etcd.members.length, scene.erased], [1, []]);
            await scene.up({ ...withKeys([KEY2, KEY1]), cp: "c4" });
            assertReadable(scene);
        },
    },
    ...[ONE, THREE].flatMap((start) =>
        [FILE, "/etc/k0s/other.yaml"].map((path) => ({
            title: `the first of ${start.cp} gets its old keys back if it cannot read Secrets with ${path}`,
            start,
            async play(scene: Scene) {
                await encryptWith(scene, [KMS]);
                const since = scene.sim.now;
                const errors = await scene.tryUp(withKeys([OTHER_KMS], { path }));
                assert.match(errors, /no longer reads Secrets: .*\s+failed to decrypt DEK[^]*k0s runs with them/);
                assert.ok(scene.sim.now - since < 120, `${scene.sim.now - since} s`);
                assert.deepEqual(
                    [new Set(filesOf(scene)), holdersOf(scene, "other")],
                    [new Set([fileWith([KMS])]), []],
                );
                assertReadable(scene);
                await scene.up(withKeys([KMS]));
            },
        })),
    ),
    {
        title: "the next run restores the keys after a kill",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KMS]);
            scene.once(isRestart, () => scene.sim.world.clock.after(0.5, scene.kill));
            await scene.tryUp(withKeys([OTHER_KMS]));
            await scene.wait(30);
            await scene.up(withKeys([KMS]));
            assert.match(scene.warnings, /has failed to read Secrets since an interrupted change/);
            assertReadable(scene);
        },
    },
    {
        title: "a rollback keeps the new file once a value was written with its key",
        start: ONE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            scene.once(isRestart, () => scene.sim.world.clock.after(10, () => writeSecret(scene, "new")));
            const args = { "enable-admission-plugins": "AlwaysDeny" };
            const errors = await scene.tryUp(withKeys([KEY2, KEY1], { args }));
            assert.match(errors, /k0s runs with them. Values were written with aescbc:key2: keep that key/);
            assert.match(scene.warnings, /encryption.yaml is not rolled back, because values were written with/);
            assertReadable(scene);
        },
    },
    {
        title: "a restart that would load a manual edit without the key is refused",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            for (const { host } of controllersOf(scene)) host.files.write(FILE, fileWith([KEY2]), 0o600);
            await assertRefused(scene, withKeys([KEY1], { trigger: "again" }), /key1 is dropped/);
        },
    },
    {
        title: "a key whose name has colons is not retired while values use it",
        start: ONE,
        async play(scene) {
            const [older, newer] = [aes("key-10:00:00"), aes("key-10:30:00")];
            await encryptWith(scene, [older]);
            await scene.up(withKeys([newer, older]));
            await assertRefused(scene, withKeys([newer]), /key-10:00:00 is dropped, but is used by \d+ stored/);
            rewriteSecrets(scene);
            await scene.up(withKeys([newer]));
        },
    },
    {
        title: "a deleted key file is written again",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            scene.sim.getHost("c2").files.remove(FILE);
            await scene.refresh();
            await scene.up(withKeys([KEY1]));
            assert.deepEqual(new Set(filesOf(scene)), new Set([fileWith([KEY1])]));
        },
    },
    {
        title: "a later restart gets the keys back that the API server had loaded",
        start: ONE,
        async play(scene) {
            await encryptWith(scene, [KMS]);
            await scene.up(withKeys([OTHER_KMS], { trigger: [KMS] }));
            const errors = await scene.tryUp(withKeys([OTHER_KMS]));
            assert.match(
                errors,
                /no longer reads Secrets[^]*k0s runs with them\.\nThe program changed \S+encryption.yaml/,
            );
            assertReadable(scene);
            await scene.up(withKeys([KMS], { trigger: "again" }));
        },
    },
    {
        title: "an upgrade's restart gets the old keys back too",
        start: ONE,
        async play(scene) {
            await encryptWith(scene, [KMS]);
            const all = upgradeTo(scene.sim, "v1.36.4+k0s.0");
            assert.match(
                await scene.tryUp({ ...withKeys([OTHER_KMS]), all }),
                /no longer reads Secrets[^]*runs with them/,
            );
            assertReadable(scene);
            await scene.up({ ...withKeys([KMS]), all });
        },
    },
    {
        title: "a rollback keeps new encryption with which another controller writes",
        start: THREE,
        async play(scene) {
            const delayApis = (seconds: number) => () =>
                scene.sim.hosts.forEach((host) => (host.apiStartDelay = seconds));
            scene.on(
                atNth(2, isRestart, () => {
                    writeSecret(scene, "db");
                    delayApis(500)();
                }),
            );
            scene.on(atNth(3, isRestart, delayApis(0)));
            assert.match(await scene.tryUp(withKeys([KEY1, PLAIN])), /k0s runs with them. The new \S+ stays/);
            assert.equal(holdersOf(scene, FILE).length, 2);
        },
    },
    {
        title: "a join warns of a first key that the other controllers have on disk only",
        start: THREE,
        async play(scene) {
            await encryptWith(scene, [KEY1]);
            const unloaded = withKeys([KEY2, KEY1], { trigger: [KEY1] });
            await scene.up(unloaded);
            scene.addMachine("c4");
            await scene.up({ ...unloaded, cp: "c1 c2 c4" });
            assert.match(scene.warnings, /aescbc:key2 is the first key for secrets, but is not loaded on c1, c2/);
        },
    },
]);
