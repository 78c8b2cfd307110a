// @sampled
/** A running machine gets another public name, as after a stop and start, and the program's `host` is corrected. */
import assert from "node:assert/strict";
import { MkeControllerNode, MkeWorkerNode } from "pulumi-mke";
import { isStep, serviceActionOf } from "../../world/engine/events";
import { leftovers } from "../../world/engine/leftovers";
import type { Scene, SceneStart } from "../../world/engine/scene";
import { namesIn, type SceneProgram, type SharedInputs } from "../../world/engine/scene-program";
import { describeScenes } from "../../world/engine/describe-scenes";

const NODES = "c1 c2 c3 w1 w2";
const START: SceneStart = { plain: true, balancer: "none", cp: "c1 c2 c3", pools: { pool: "w1 w2" } };

interface Edit {
    /** The `host` of each resource. Default: its machine's address. */
    readonly hosts?: Readonly<Record<string, string>>;
    readonly nodes?: string;
    readonly all?: SharedInputs;
    readonly hasPrivateAddress?: boolean;
}

/** The workers come first, so that they see the controllers' new names before Pulumi has shown the controllers. */
function program(scene: Scene, edit: Edit): Partial<SceneProgram> {
    const { hosts = {}, nodes = NODES, all, hasPrivateAddress = true } = edit;
    const addressOf = (name: string): string => scene.sim.getHost(name).address;
    const hostOf = (name: string): string => hosts[name] ?? addressOf(name);
    const controllers = namesIn(nodes).filter((name) => name.startsWith("c"));
    const workers = namesIn(nodes).filter((name) => name.startsWith("w"));
    return {
        declare: (shared) => {
            const argsOf = (name: string) => ({
                ...shared,
                ...all,
                ...(hasPrivateAddress && { privateAddress: addressOf(name) }),
                cluster: { controllers: controllers.map(hostOf) },
                host: hostOf(name),
            });
            return [
                ...workers.map((name) => new MkeWorkerNode(name, argsOf(name))),
                ...controllers.map(
                    (name) => new MkeControllerNode(name, { ...argsOf(name), role: "controller+worker" }),
                ),
            ];
        },
    };
}

/** Gives the machines public names, in place of any that they had. */
function publish(scene: Scene, suffix: string, nodes = NODES): Record<string, string> {
    const { dnsRecords } = scene.sim.world.network;
    dnsRecords.clear();
    const hosts = namesIn(nodes).map((name) => [name, `${name}-${suffix}.example.test`] as const);
    for (const [name, host] of hosts) dnsRecords.set(host, [scene.sim.getHost(name).address]);
    return Object.fromEntries(hosts);
}

/** Runs the preview and the update, which must neither replace nor restart a node, and leave nothing to do. */
async function moveInPlace(scene: Scene, changes: Partial<SceneProgram>): Promise<void> {
    const since = scene.sim.events.length;
    assert.equal(await scene.preview(changes), "");
    assert.deepEqual(new Set(scene.outcomes.map(({ method }) => method)), new Set(["update"]));
    assert.match(scene.log.join("\n"), /will be updated: .*host.* changed.*same machine.*k0s keeps running/);
    assert.doesNotMatch(scene.log.join("\n"), /ERASED/);
    await scene.up(changes, { parallel: 1 });
    assert.deepEqual(
        scene.sim.events.slice(since).filter((event) => serviceActionOf(event) === "stop"),
        [],
    );
    assert.equal(await scene.refresh(), "");
    assert.equal(await scene.preview(changes), "");
    assert.deepEqual([scene.outcomes, scene.erased], [[], []]);
}

describeScenes("a new `host` for the same machine", __filename, [
    ...[true, false].map((hasPrivateAddress) => ({
        title: `is stored for all nodes at once, ${hasPrivateAddress ? "with" : "without"} privateAddress`,
        start: START,
        async play(scene: Scene) {
            for (const suffix of ["a", "b"])
                await moveInPlace(scene, program(scene, { hosts: publish(scene, suffix), hasPrivateAddress }));
            await scene.up(program(scene, { hosts: publish(scene, "c"), hasPrivateAddress }));
            assert.equal(await scene.destroy({ targets: ["w2"] }), "");
            assert.deepEqual(scene.erased, ["w2"]);
        },
    })),
    {
        title: "is stored for the only controller, after a refresh has found it unreachable",
        start: { ...START, cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const nodes = "c1 w1";
            await scene.up(program(scene, { nodes, hosts: publish(scene, "a", nodes) }));
            const edit = program(scene, { nodes, hosts: publish(scene, "b", nodes) });
            await scene.refresh();
            await scene.up(edit);
            assert.equal(await scene.preview(edit), "");
            assert.deepEqual([scene.outcomes, scene.erased], [[], []]);
        },
    },
    {
        title: "is stored for machines that have swapped their names",
        start: START,
        async play(scene) {
            const hosts = publish(scene, "a");
            await scene.up(program(scene, { hosts }));
            const { c1 = "", c2 = "", w1 = "", w2 = "" } = hosts;
            const swapped = { ...hosts, c1: w1, w1: c2, c2: w2, w2: c1 };
            for (const [name, host] of Object.entries(swapped))
                scene.sim.world.network.dnsRecords.set(host, [scene.sim.getHost(name).address]);
            await moveInPlace(scene, program(scene, { hosts: swapped }));
        },
    },
    {
        title: "is stored for the keys of components",
        start: { cp: "c1 c2 c3", pools: { pool: "w1 w2" } },
        async play(scene) {
            for (const suffix of ["a", "b"]) {
                const per = Object.entries(publish(scene, suffix)).map(
                    ([name, host]) => [name, { host, privateAddress: scene.sim.getHost(name).address }] as const,
                );
                await moveInPlace(scene, { per: Object.fromEntries(per) });
            }
        },
    },
    {
        title: "is undone by a revert after a kill, and the controller does not count as departing",
        start: START,
        async play(scene) {
            await scene.up(program(scene, {}));
            scene.once((event) => isStep(event) && event.detail.endsWith("/etcdmembers/c1"), scene.kill);
            await scene.tryUp(program(scene, { hosts: publish(scene, "a", "c1") }));
            await scene.wait();
            await scene.up(program(scene, {}));
            await scene.up(program(scene, { all: { labels: { tier: "web" } } }));
            assert.deepEqual(
                scene.sim.events.filter((event) => serviceActionOf(event) === "stop"),
                [],
            );
            assert.deepEqual([scene.erased, leftovers(scene.sim, namesIn(NODES))], [[], []]);
        },
    },
    {
        title: "finishes a restart that was killed at the old address",
        start: START,
        async play(scene) {
            await scene.up(program(scene, { hosts: publish(scene, "a") }));
            const all = { restartTriggers: [1] };
            scene.once((event) => event.host === "w1" && serviceActionOf(event) !== "", scene.kill);
            await scene.tryUp(program(scene, { hosts: publish(scene, "a"), all }));
            await scene.wait();
            const edit = program(scene, { hosts: publish(scene, "b"), all });
            await scene.up(edit);
            assert.equal(await scene.preview(edit), "");
            assert.deepEqual([scene.outcomes, scene.erased, leftovers(scene.sim, namesIn(NODES))], [[], [], []]);
        },
    },
    {
        title: "is not believed of a copy that runs beside the original",
        start: START,
        async play(scene) {
            const [original, copy] = [scene.sim.getHost("w1"), scene.sim.getHost("w3")];
            const marker = "/etc/pulumi-mke/node.json";
            Object.assign(copy, { machineId: original.machineId, hostKey: original.hostKey });
            copy.files.write(marker, original.files.text(marker) ?? "");
            await scene.preview({ pools: { pool: "w1=w3 w2" } });
            assert.match(scene.log.join("\n"), /w1: will be replaced: host changed/);
        },
    },
    {
        title: "does not prevent a replacement that another input requires, and the advice for a lost address works",
        start: { ...START, all: { triggers: [0] } },
        async play(scene) {
            const nodes = "c1 c2 c3 w1";
            const withHosts = (hosts: Record<string, string>) => program(scene, { hosts, nodes });
            await scene.up(withHosts(publish(scene, "a", "w1")));
            const hosts = publish(scene, "b", "w1");
            const privateAddress = scene.sim.getHost("w1").address;
            const edit = { pools: { pool: "w1" }, per: { w1: { host: hosts["w1"], privateAddress, triggers: [1] } } };
            assert.match(await scene.tryUp(edit), /same machine.*Leave out other changes/s);
            await scene.up(withHosts(hosts));
            assert.deepEqual(scene.erased, ["w2"]);
            await scene.up(edit);
            assert.deepEqual(scene.erased, ["w2", "w1"]);
        },
    },
]);
