import assert from "node:assert/strict";
import { fetchKubeconfig, parseKubeconfigInputs } from "../../provider/inspect";
import type { RawObject } from "../../provider/model/raw-object";
import { describeScenes, type SceneCase } from "../world/engine/describe-scenes";
import type { Scene } from "../world/engine/scene";

const THREE = { cp: "c1 c2 c3" };

interface Result {
    readonly text: string;
    /** The name of the machine that the kubeconfig points at. */
    readonly server: string | undefined;
    readonly warnings: string;
    readonly seconds: number;
}

/** Calls `getKubeconfig` as an `up` does. An entry of `listed` is the name of a machine, or else an address. */
async function query({ sim }: Scene, args: RawObject = {}, listed = "c1 c2 c3"): Promise<Result> {
    const addressOf = (entry: string): string => sim.hosts.find(({ name }) => name === entry)?.address ?? entry;
    const cluster = { controllers: listed.split(" ").map(addressOf) };
    const inputs = parseKubeconfigInputs({ cluster, connection: sim.connectionArgs("c1"), failover: true, ...args });
    const warnings: string[] = [];
    const startedAt = performance.now();
    const caller = { name: "test", onLogLine: () => undefined, warn: (line: string) => void warnings.push(line) };
    const text = (await fetchKubeconfig(inputs, { ...caller, skipWrites: false, shouldRetryConnect: true })) ?? "";
    const [, host = ""] = /server: https:\/\/(.*):6443/.exec(text) ?? [];
    const server = sim.world.network.resolve(host)?.name;
    return { text, server, warnings: warnings.join("\n"), seconds: (performance.now() - startedAt) / 1000 };
}

function stopSshd({ sim }: Scene, name: string): void {
    sim.getHost(name).refusesSsh = true;
    sim.world.disconnect(sim.getHost(name));
}

/** The fault has lasted for two minutes, but c1's API server works. */
function keepsServer(fault: string, inject: (scene: Scene) => void, reason: RegExp): SceneCase {
    return {
        title: `keeps the kubeconfig, with and without failover, if ${fault}`,
        start: THREE,
        remainingDrift: /c1: the host does not answer by SSH/,
        async play(scene) {
            const { text } = await query(scene);
            inject(scene);
            await scene.wait(120);
            assert.equal((await query(scene, { failover: false })).text, text);
            const result = await query(scene);
            assert.equal(result.text, text);
            assert.match(result.warnings, reason);
        },
    };
}

describeScenes("the failover of a kubeconfig", __filename, [
    {
        title: "neither waits nor warns on a healthy cluster",
        start: THREE,
        async play(scene) {
            const { text } = await query(scene, { failover: false });
            const result = await query(scene);
            assert.deepEqual([result.text, result.server, result.warnings], [text, "c1", ""]);
            assert.ok(result.seconds < 2, `${result.seconds} s`);
        },
    },
    keepsServer("sshd is stopped", (scene) => stopSshd(scene, "c1"), /no failover: its API server responds/),
    keepsServer(
        "SSH times out",
        ({ sim }) => sim.getHost("c1").addFirewallRule({ port: 22 }),
        /no failover: its API server responds/,
    ),
    keepsServer(
        "sshd is stopped, and only other controllers cannot reach the API server",
        (scene) => {
            stopSshd(scene, "c1");
            scene.sim.getHost("c1").addFirewallRule({ port: 6443, from: scene.sim.getHost("c2").address });
        },
        /no failover: its API server worked within the last minute/,
    ),
    {
        title: "keeps the server if the first controller rejects the credentials",
        start: THREE,
        async play(scene) {
            const [first, second] = ["c1", "c2"].map((name) => scene.sim.getHost(name).address);
            const connection = { ...scene.sim.connectionArgs("c1"), privateKey: scene.sim.getHost("c3").hostKey };
            const result = await query(scene, { cluster: { controllers: [{ host: first, connection }, second] } });
            assert.equal(result.server, "c1");
            assert.match(result.warnings, /no failover: its API server responds/);
        },
    },
    {
        title: "keeps the server during a restart of k0s",
        start: THREE,
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            await scene.wait(40);
            const result = await query(scene);
            assert.equal(result.server, "c1");
            assert.match(result.warnings, /may be restarting/);
        },
    },
    {
        title: "keeps the server if the API server recovers while it is being checked",
        start: THREE,
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            await scene.wait(120);
            setTimeout(() => scene.sim.getHost("c1").startService(), 5000);
            assert.equal((await query(scene)).server, "c1");
        },
    },
    {
        title: "moves while a controller stays powered off, only if asked to and given the time, and moves back",
        start: THREE,
        async play(scene) {
            const { text } = await query(scene);
            scene.sim.getHost("c1").powerOff();
            await scene.wait(60);
            assert.equal((await query(scene, { failover: undefined })).text, text);
            const hurried = await query(scene, { timeout: 25 });
            assert.equal(hurried.text, text);
            assert.match(hurried.warnings, /no failover: .*(`timeout` expired|could not be checked)/);
            const moved = await query(scene);
            assert.equal(moved.server, "c2");
            assert.match(moved.warnings, /fails over to controller .*\n.*stays down/);
            scene.sim.getHost("c1").powerOn();
            await scene.wait(120);
            assert.equal((await query(scene)).text, text);
        },
    },
    {
        title: "stays with the second controller if that one's sshd stops too",
        start: THREE,
        async play(scene) {
            scene.sim.getHost("c1").stopService();
            await scene.wait(90);
            const moved = await query(scene);
            assert.equal(moved.server, "c2");
            stopSshd(scene, "c2");
            assert.equal((await query(scene)).text, moved.text);
        },
    },
    {
        title: "recognises a controller that is listed by a DNS name",
        start: THREE,
        async play(scene) {
            const host = scene.sim.getHost("c1");
            scene.sim.world.network.dnsRecords.set("first.test", [host.address]);
            stopSshd(scene, "c1");
            assert.equal((await query(scene, {}, "first.test c2")).server, "c1");
            host.powerOff();
            await scene.wait(60);
            assert.equal((await query(scene, {}, "first.test c2")).server, "c2");
        },
    },
    {
        title: "passes over a host that has yet to join, but not an unknown address that merely times out",
        start: THREE,
        async play(scene) {
            assert.equal((await query(scene, {}, "c4 c2")).server, "c2");
            scene.sim.getHost("c4").addFirewallRule({});
            const result = await query(scene, {}, "c4 c2");
            assert.equal(result.server, "c4");
            assert.match(result.warnings, /no etcd member is known by that address/);
        },
    },
]);
