import assert from "node:assert/strict";
import { readSection } from "../../../cli/runbook";
import { runCommand } from "../../world/engine/runbook-follower";
import { type BootstrapFixture, BOOTSTRAP_RESOURCE } from "../../world/engine/bootstrap-fixture";
import { type BootstrapCase, ONE, THREE, TWO } from "./case";

const REFUSED = /#bootstrap-refused$/;
const SPENT = /#bootstrap-spent$/;

async function assertRefused(
    site: BootstrapFixture,
    up: () => Promise<string>,
    ...patterns: readonly RegExp[]
): Promise<void> {
    const { changeCount: changes } = site;
    const error = await up();
    for (const pattern of patterns) assert.match(error, pattern);
    assert.equal(site.changeCount, changes, "changes made");
}

/** With `bootstrap: true` left in the program, nothing creates a second cluster. */
export const ONCE_CASES: readonly BootstrapCase[] = [
    {
        title: "rebuilds a wiped first host into the same cluster @long",
        async play(site) {
            await site.up(THREE);
            site.sim.getHost("c1").replaceWithBlankMachine({ keepsHostKey: true });
            await site.refresh();
            await site.up(THREE);
            site.assertCluster(THREE);
        },
    },
    {
        title: "joins a replacement of the first host, and a new host that is listed first @long",
        async play(site) {
            await site.up(TWO);
            await site.up(["c3", "c2"], { keys: TWO });
            await site.up(["c4", "c2", "c3"], { keys: ["c4", "c2", "c1"] });
            site.assertCluster(["c2", "c3", "c4"]);
        },
    },
    {
        title: "keeps the cluster when all hosts are replaced in one run @long",
        async play(site) {
            await site.up(TWO);
            await site.up(["c3", "c4"], { keys: TWO });
            site.assertCluster(["c3", "c4"]);
        },
    },
    {
        title: "keeps the cluster when bootstrap is added in the run that replaces all hosts",
        async play(site) {
            site.sim.bootstrapController("c1");
            await site.up(ONE, { bootstrap: false });
            await site.up(["c2"], { keys: ONE });
            site.assertCluster(["c2"]);
        },
    },
    {
        title: "joins a list of only new hosts to the cluster that it has created",
        async play(site) {
            await site.up(ONE);
            await site.up(["c2"]);
            site.assertCluster(["c2"]);
            site.sim.getHost("c2").replaceWithBlankMachine();
            await assertRefused(site, () => site.tryUp(["c3"]), /none of the controllers can be used/);
        },
    },
    {
        title: "refuses a list of only new hosts if the state cannot be read, until an old controller is named @long",
        topic: "bootstrap-spent",
        async play(site) {
            await site.up(ONE);
            await assertRefused(
                site,
                () => site.tryUp(["c2"], { failsExport: true }),
                SPENT,
                /add one of them to `cluster.controllers`/,
            );
            await site.up(["c2"], { failsExport: true, cluster: { controllers: [site.sim.getHost("c1").address] } });
            site.assertCluster(["c2"]);
        },
    },
    {
        title: "creates nothing when every host was wiped, until the state is given up @long",
        topic: "bootstrap-spent",
        async play(site) {
            await site.up(ONE);
            site.sim.getHost("c1").replaceWithBlankMachine();
            await site.refresh();
            await assertRefused(site, () => site.tryUp(ONE), /host key|none of the controllers/);
            site.stack.state.delete("cp-c1");
            await assertRefused(site, () => site.tryUp(ONE), SPENT, /--replace '\S+::cp-bootstrap'/);
            site.stack.state.delete(BOOTSTRAP_RESOURCE);
            await site.up(ONE);
            assert.equal(site.clustersCreated, 2);
        },
    },
    {
        title: "adopts its cluster after the state is lost, with the hosts reordered and a blank one first @long",
        async play(site) {
            await site.up(ONE);
            site.stack.state.clear();
            await site.up(["c2", "c1"]);
            site.assertCluster(TWO);
        },
    },
    {
        title: "waits for every machine from the machine callback to boot",
        async play(site) {
            for (const [index, name] of TWO.entries()) {
                site.sim.getHost(name).powerOff();
                site.sim.world.clock.after(400 + 100 * index, () => site.sim.getHost(name).powerOn());
            }
            await site.up(TWO, { machine: () => ({ triggers: ["i-1"] }), timeouts: { connect: 600 } });
            site.assertCluster(TWO);
        },
    },
    {
        title: "refuses while a controller is unreachable or stopped, and adopts once it runs",
        topic: "bootstrap-refused",
        async play(site) {
            site.sim.bootstrapController("c2");
            const old = site.sim.getHost("c2");
            old.powerOff();
            await assertRefused(site, () => site.tryUp(TWO), REFUSED, /\.12: unreachable/);
            old.powerOn();
            old.stopService();
            await assertRefused(site, () => site.tryUp(TWO), REFUSED, /\.12: it has a k0s service/);
            followRunbook(site, "c2", "to keep its cluster");
            await site.wait();
            await site.up(TWO);
            assert.deepEqual([site.clustersCreated, site.sim.memberNames()], [1, TWO]);
        },
    },
    {
        title: "refuses the remains of a cluster until they are erased @long",
        topic: "bootstrap-refused",
        async play(site) {
            await site.up(ONE);
            site.stack.state.clear();
            for (const command of ["k0s stop", "k0s reset"]) runCommand(command, site.sim, site.sim.getHost("c1"));
            await assertRefused(site, () => site.tryUp(ONE), REFUSED, /marked as a node of cluster/);
            followRunbook(site, "c1", "to erase it");
            await site.up(ONE);
            assert.equal(site.clustersCreated, 2);
        },
    },
    {
        title: "detects a cluster on unlisted hosts by the external address or by cluster.id",
        async play(site) {
            const { id } = site.sim.bootstrapController("c6");
            site.sim.addLoadBalancer("10.91.0.9", ["c1", "c6"]);
            const k0sConfig = { spec: { api: { externalAddress: "10.91.0.9" } } };
            await assertRefused(site, () => site.tryUp(ONE, { k0sConfig }), REFUSED, /an API server responds/);
            await assertRefused(site, () => site.tryUp(ONE, { cluster: { id } }), SPENT, /`cluster\.id`/);
        },
    },
    {
        title: "names the inputs that keep a destroyed stack from creating a cluster again @long",
        topic: "bootstrap-spent",
        async play(site) {
            await site.up(ONE, { onDestroy: "reset" });
            const { id } = site.sim.cluster;
            await site.destroy();
            const caFingerprint = `sha256:${"0".repeat(64)}`;
            for (const [inputs, advice] of [
                [{ cluster: { id } }, /remove `cluster\.id` and run `pulumi up --replace/],
                [{ cluster: { caFingerprint } }, /remove `cluster\.caFingerprint` and run/],
                [{ adopt: "required" }, /remove `adopt: "required"` and run/],
            ] as const) {
                await assertRefused(site, () => site.tryUp(ONE, inputs), advice, SPENT);
            }
            site.stack.state.delete(BOOTSTRAP_RESOURCE);
            await site.up(ONE);
            assert.equal(site.clustersCreated, 2);
        },
    },
    {
        title: "does not use a ticket after a cluster has appeared, or while a host is unreachable @long",
        async play(site) {
            await site.up(TWO, { only: [BOOTSTRAP_RESOURCE] });
            site.sim.bootstrapController("c2");
            site.sim.getHost("c2").powerOff();
            await assertRefused(site, () => site.tryUp(TWO), REFUSED);
            site.sim.getHost("c2").powerOn();
            await site.wait();
            await site.up(TWO);
            assert.deepEqual([site.clustersCreated, site.sim.memberNames()], [1, TWO]);
        },
    },
    {
        title: "stops if a cluster appears while the binary is downloaded",
        async play(site) {
            site.sim.onEvent(({ detail }) => {
                if (detail !== "download") return;
                site.sim.onEvent(undefined);
                site.sim.bootstrapController("c2");
            });
            assert.match(await site.tryUp(TWO), REFUSED);
            await site.up(TWO);
            assert.deepEqual([site.clustersCreated, site.sim.memberNames()], [1, TWO]);
        },
    },
    {
        title: "moves an unused ticket only when the bootstrap resource is created again @long",
        async play(site) {
            await site.up(TWO, { only: [BOOTSTRAP_RESOURCE] });
            await assertRefused(site, () => site.tryUp(["c2", "c1"]), SPENT);
            site.stack.state.delete(BOOTSTRAP_RESOURCE);
            await site.up(["c2", "c1"]);
            site.assertCluster(TWO);
        },
    },
    ...[TWO, ["c2", "c1"]].flatMap((order) =>
        ["rival", "stack"].map((name): BootstrapCase => ({
            title: `creates one cluster when it races a stack "${name}" that lists ${order.join(", ")}${name === "stack" ? " @long" : ""}`,
            topic: "bootstrap-refused",
            async play(site) {
                const stack = await site.addAnotherStack(name);
                const [own, other] = await Promise.all([site.tryUp(TWO), site.tryUp(order, { stack })]);
                assert.notEqual(own + other, "");
                if (own !== "" && other !== "") {
                    await site.destroy(stack);
                    await site.up(TWO);
                }
                site.assertCluster(TWO);
            },
        })),
    ),
    {
        title: "does not start a first controller that has lost its etcd data",
        async play(site) {
            await site.up(ONE);
            const bootstrapNode = site.sim.getHost("c1");
            bootstrapNode.powerOff();
            bootstrapNode.files.removeTree("/var/lib/k0s/etcd");
            bootstrapNode.powerOn();
            await site.wait();
            assert.equal(site.clustersCreated, 1);
            assert.match(bootstrapNode.units.installed?.journal.join("\n") ?? "", /token/);
        },
    },
];

function followRunbook({ sim }: BootstrapFixture, name: string, purpose: string): void {
    const [, commands] = new RegExp(`# host, ${purpose}\n([^#\`]+)`).exec(readSection("bootstrap-refused")) ?? [];
    assert.ok(commands, `the runbook has no commands ${purpose}`);
    for (const command of commands.trim().split("\n"))
        sim.world.runAtomically(() => runCommand(command, sim, sim.getHost(name)));
}
