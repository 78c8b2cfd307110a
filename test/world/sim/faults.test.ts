/** Tests how the simulated etcd, k0s and hosts react to faults. */
import assert from "node:assert/strict";
import { setImmediate as flushPromises } from "node:timers/promises";
import { afterEach, beforeEach, describe, it } from "mocha";
import { encodeScript } from "../../../provider/adapters/host/script-protocol";
import { resetScriptVariables } from "../../../provider/adapters/host/script-variables";
import { RESOURCES, type Simulation, TIMING } from ".";
import { isReady } from "./k0s/kubelet";
import { EtcdError } from "./model/etcd";
import { K0S_PATH } from "./model/k0s-binary";
import { runScript } from "./scripts";
import { decodeScript } from "./servers/command-decoder";
import { closeAll, memberId, startWithHosts } from "./test-setup";

describe("a simulated cluster under faults", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startWithHosts(3, { speed: 0 });
        sim.addHost("w1", { address: "10.77.0.31" });
    });
    afterEach(closeAll);

    function growToThreeControllers(): void {
        for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
        sim.advance(5);
    }

    const isNodeReady = (name: string) => isReady(sim.cluster.store.get(RESOURCES.nodes, name)?.status);

    /** The simulation runs a script by its name, so the script's body is only the no-op `:`. */
    const runOn = (hostName: string, script: string, variables: Record<string, string>) =>
        runScript(sim.getHost(hostName), decodeScript(encodeScript(script, variables, ":")));

    /** Returns the output of the provider's probe script: one tab-separated fact per line. */
    async function probe(hostName: string): Promise<string> {
        const variables = { DATA_DIR: "/var/lib/k0s", K0S: K0S_PATH, KUBELET_ROOT_DIR: "", MARKER: "/none" };
        return (await runOn(hostName, "probe", variables)).stdout;
    }

    it("restarts a controller that has no quorum after two minutes, and recovers when a second controller starts", () => {
        growToThreeControllers();
        for (const name of ["c1", "c2", "c3"]) sim.getHost(name).powerOff();
        sim.getHost("c2").powerOn();
        const restarts = (): number | undefined => sim.getHost("c2").units.installed?.restarts;
        sim.advance(TIMING.etcdStartTimeout);
        assert.equal(restarts(), 0);
        sim.advance(TIMING.systemdRestartDelay + TIMING.restartEtcd + 1);
        assert.equal(restarts(), 1);
        sim.getHost("c1").powerOn();
        sim.advance(TIMING.restartEtcd + TIMING.restartEtcdMember + 2);
        assert.ok(sim.cluster.etcd.hasQuorum(memberId(sim, "c2")));
        assert.equal(restarts(), 1);
    });

    it("commits nothing without a quorum, and resumes when the quorum is restored", async () => {
        growToThreeControllers();
        sim.getHost("c2").powerOff();
        // The only violation so far is that c2's member is a ghost: it has no running controller.
        sim.assertInvariants(/ghost/);
        sim.getHost("c3").powerOff();
        sim.advance(TIMING.etcdWriteOutage);
        const commit = sim.cluster.etcd.waitForCommit(memberId(sim, "c1"));
        sim.advance(TIMING.etcdRequest);
        await assert.rejects(commit, EtcdError);
        await assert.rejects(commit, /request timed out/);
        assert.throws(() => sim.assertInvariants(), /no quorum/);
        sim.getHost("c2").powerOn();
        await sim.waitUntil("etcd has a leader", () => sim.cluster.etcd.leaderId !== undefined, 60);
        assert.equal(sim.cluster.etcd.hasQuorum(memberId(sim, "c1")), true);
    });

    it("blocks writes for seven seconds after the etcd leader is removed, and fails one of them", async () => {
        growToThreeControllers();
        sim.removeEtcdMember(sim.cluster.etcd.leaderId ?? 0n);
        const results: string[] = [];
        for (const name of ["first", "second"]) {
            sim.cluster.etcd.waitForCommit(memberId(sim, "c2")).then(
                () => results.push(`${name} done`),
                (error: unknown) => results.push(`${name}: ${(error as Error).message}`),
            );
        }
        sim.advance(TIMING.etcdWriteOutage - 0.1);
        await flushPromises();
        assert.deepEqual(results, []);
        sim.advance(0.2);
        await flushPromises();
        assert.deepEqual(results.sort(), ["first: etcdserver: leader changed", "second done"]);
    });

    it("keeps accepting writes if leadership is transferred before the etcd leader is removed", async () => {
        growToThreeControllers();
        const leader = sim.cluster.etcd.leaderId ?? 0n;
        sim.cluster.etcd.moveLeader(leader, memberId(sim, "c2"));
        sim.removeEtcdMember(leader);
        await sim.cluster.etcd.waitForCommit(memberId(sim, "c2"));
    });

    it("transfers k0s leadership before the leader leaves", async () => {
        growToThreeControllers();
        const leader = (): string | undefined => sim.cluster.leader.holder?.host.name;
        assert.equal(leader(), "c1");
        sim.requestLeave("c1");
        await sim.waitUntil("c1 has left", () => !sim.memberNames().includes("c1"), 30);
        assert.notEqual(leader(), "c1");
        assert.equal(sim.members().length, 2);
    });

    it("does not let the only controller leave", () => {
        sim.advance(5);
        sim.requestLeave("c1");
        sim.advance(60);
        assert.equal(sim.members().length, 1);
        const object = sim.cluster.store.get(RESOURCES.etcdMembers, "c1");
        assert.match(String(object?.status?.["message"]), /^The only active controller cannot leave/);
    });

    it("rejects a member removal that would leave too few live voters", () => {
        growToThreeControllers();
        sim.getHost("c3").powerOff();
        assert.throws(() => sim.removeEtcdMember(memberId(sim, "c2")), /unhealthy cluster/);
        sim.removeEtcdMember(memberId(sim, "c3"));
        assert.equal(sim.members().length, 2);
    });

    it("reports a healthy host for a controller whose etcd member was removed", async () => {
        growToThreeControllers();
        sim.removeEtcdMember(memberId(sim, "c3"));
        sim.advance(60);
        const facts = await probe("c3");
        assert.match(facts, /^unit-controller\tyes active running 0$/m);
        assert.match(facts, /^status-role\tcontroller$/m);
        assert.equal(isNodeReady("c3"), true);
    });

    it("keeps the unit active after a leave, while the status socket stops responding and the Node becomes NotReady", async () => {
        growToThreeControllers();
        sim.requestLeave("c3");
        sim.advance(30);
        const facts = await probe("c3");
        assert.match(facts, /^unit-controller\tyes active running 0$/m);
        assert.match(facts, /^status-silent\t/m);
        assert.match(facts, /^run-lock\theld$/m);
        assert.equal(isNodeReady("c3"), true);
        sim.advance(30);
        assert.equal(isNodeReady("c3"), false);
    });

    it("refuses a reset while k0s runs, and keeps k0s.yaml in a reset after k0s has stopped", async () => {
        const variables = { K0S: K0S_PATH, ...resetScriptVariables({ dataDir: "/var/lib/k0s" }, "c1") };
        const refused = await runOn("c1", "reset", variables);
        assert.deepEqual([refused.exitCode, refused.stderr.trim()], [1, "k0s is still running"]);
        const host = sim.getHost("c1");
        host.stopService();
        // No files are preserved, so the output starts with the exit code of `k0s reset`.
        assert.match((await runOn("c1", "reset", variables)).stdout, /^0\n/);
        assert.equal(host.files.exists("/var/lib/k0s"), false);
        assert.equal(host.files.isFile("/etc/k0s/k0s.yaml"), true);
        assert.equal(host.units.installed, undefined);
    });

    it("bootstraps a second cluster if a controller starts without a token and without data", async () => {
        growToThreeControllers();
        const host = sim.getHost("c3");
        sim.removeEtcdMember(memberId(sim, "c3"));
        host.stopService();
        host.files.removeTree("/var/lib/k0s/etcd");
        host.units.remove("k0scontroller");
        host.units.install("k0scontroller", [K0S_PATH, "controller", "--enable-worker=true"]);
        host.startService();
        const hasQuorum = () => sim.world.clusters[1]?.etcd.isAvailable === true;
        await sim.waitUntil("the second cluster has a quorum", hasQuorum, 60);
        assert.equal(sim.world.clusters[1]?.pki, sim.cluster.pki);
        assert.throws(() => sim.assertInvariants(), /2 clusters/);
    });

    it("restarts a controller on cgroup v1 in a loop, and logs the reason in the journal", async () => {
        sim.addHost("old", { address: "10.77.0.41", cgroup: 1 });
        sim.startJoin("old", "controller+worker", "c1");
        sim.advance(25);
        const unit = sim.getHost("old").units.installed;
        assert.equal(unit?.restarts, 2);
        assert.match(unit.journal.at(-1) ?? "", /cgroup v1 is not supported/);
        const { stdout } = await runOn("old", "service-state", { SERVICE: "k0scontroller" });
        assert.equal(stdout, "activating auto-restart 2");
    });

    it("joins a worker in seconds, and registers a deleted Node again only after k0s restarts", async () => {
        sim.startJoin("w1", "worker", "c1");
        await sim.waitUntil("the Node is Ready", () => isNodeReady("w1"), 4);
        sim.cluster.store.delete(RESOURCES.nodes, "w1");
        sim.advance(60);
        assert.equal(sim.cluster.store.get(RESOURCES.nodes, "w1"), undefined);
        sim.getHost("w1").stopService();
        sim.getHost("w1").startService();
        await sim.waitUntil("the Node is registered again", () => isNodeReady("w1"), 5);
    });

    it("gives a replaced machine a new machine ID and host key", () => {
        const host = sim.getHost("w1");
        const before = { id: host.machineId, key: host.hostKey };
        host.replaceWithBlankMachine();
        assert.notEqual(host.machineId, before.id);
        assert.notEqual(host.hostKey, before.key);
    });

    it("loses the quorum if a firewall separates the only two members", () => {
        sim.addJoinedNode("c2", "controller+worker");
        sim.getHost("c2").addFirewallRule({ port: 2380, from: "10.77.0.11" });
        assert.equal(sim.cluster.etcd.isAvailable, false);
        sim.getHost("c2").clearFirewall();
        assert.equal(sim.cluster.etcd.isAvailable, true);
    });
});
