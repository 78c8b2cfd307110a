/** Tests that the provider's adapters can use a simulated host: scripts, file transfers, port forwarding, etcd and the API. */
import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { afterEach, beforeEach, describe, it } from "mocha";
import { connectEtcd } from "../../../provider/adapters/etcd/client";
import { buildCommandLine } from "../../../provider/adapters/host/command-line";
import { decodeResult, encodeScript } from "../../../provider/adapters/host/script-protocol";
import { connectKube } from "../../../provider/adapters/kube/client";
import { Deadline, waitFor } from "../../../provider/basics/deadline";
import { K0S_VERSION, RESOURCES, type Simulation } from ".";
import { autoClose, closeAll, connectSsh, deadline, openSimHost, startWithHosts } from "./test-setup";

const PATHS = { dataDir: "/var/lib/k0s", k0sPath: "/usr/local/bin/k0s" };
/** The SSH command that runs a script from standard input. */
const { line: SCRIPT_COMMAND } = buildCommandLine({ kind: "program" }, "root", "");
/** A simulated age that is far longer than the real duration of a test. */
const NODE_AGE_SECONDS = 100_000;

describe("a simulated host over SSH", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startWithHosts(1);
        sim.addHost("blank", { address: "10.77.0.21" });
    });
    afterEach(closeAll);

    /** The empty machine ID disables the scripts' check that they run on the expected machine. */
    const connectTo = (name: string) => openSimHost(sim, name).bindToMachine({ machineId: "" });
    const openKube = async () => autoClose(await connectKube(connectTo("c1"), PATHS.dataDir, deadline()));

    /** The simulation runs a script by its name, so the script's body is only the no-op `:`. */
    async function runOverPlainSsh(hostName: string, script: string, variables: Record<string, string>) {
        const client = await connectSsh(sim, hostName);
        const channel = await promisify(client.exec.bind(client))(SCRIPT_COMMAND);
        channel.end(encodeScript(script, variables, ":"));
        return decodeResult(await buffer(channel));
    }

    it("runs a script for a plain SSH client", async () => {
        const result = await runOverPlainSsh("blank", "exists", { FILE: "/etc/os-release" });
        assert.equal(result?.stdout.toString(), "yes");
    });

    it("reports the facts of a running controller to the provider's probe", async () => {
        const facts = await connectTo("c1").probe(PATHS, deadline());
        assert.equal(facts.hostName, "c1");
        assert.equal(facts.units.controller?.activeState, "active");
        assert.equal(facts.status.state, "responding");
        assert.deepEqual(facts.binary, { path: PATHS.k0sPath, version: K0S_VERSION });
        assert.equal(facts.data.etcdDatabase, true);
        assert.equal(facts.isDaemonLockHeld, true);
    });

    it("reports the same CPU count to the provider's probe as in its Node", async () => {
        const { cpus } = await connectTo("c1").probe(PATHS, deadline());
        const capacity = sim.cluster.store.get(RESOURCES.nodes, "c1")?.status?.["capacity"] as { cpu: string };
        assert.equal(Number(capacity.cpu), cpus);
    });

    it("reports the facts of a blank machine to the provider's probe", async () => {
        const facts = await connectTo("blank").probe(PATHS, deadline());
        assert.equal(facts.binary, undefined);
        assert.deepEqual(facts.units, { controller: undefined, worker: undefined });
        assert.equal(facts.ca.pki, undefined);
        assert.equal(facts.tokenFile, "absent");
    });

    it("streams an executable from one host to another", async () => {
        const [source, target] = [connectTo("c1"), connectTo("blank")];
        const { content, size } = await source.openFile(PATHS.k0sPath, deadline());
        await target.putExecutable(PATHS.k0sPath, content, { size }, deadline());
        assert.equal(await target.k0sVersion(PATHS.k0sPath, deadline()), K0S_VERSION);
    });

    it("distinguishes open, refused and blocked ports", async () => {
        const host = connectTo("blank");
        sim.getHost("c1").addFirewallRule({ port: 2380 });
        assert.equal(await host.probePort("10.77.0.11", 6443, deadline()), "open");
        assert.equal(await host.probePort("10.77.0.11", 2379, deadline()), "refused");
        assert.equal(await host.probePort("10.77.0.11", 2380, Deadline.after(1000)), "blocked");
    });

    it("serves etcd to the provider's client", async () => {
        const etcd = autoClose(await connectEtcd(connectTo("c1"), PATHS.dataDir, deadline()));
        const { members, clusterId } = await etcd.members();
        assert.deepEqual(
            members.map(({ name, peerUrls, learner }) => ({ name, peerUrls, learner })),
            [{ name: "c1", peerUrls: ["https://10.77.0.11:2380"], learner: false }],
        );
        const status = await etcd.status();
        assert.equal(status.leaderId, members[0]?.id);
        assert.equal(status.clusterId, clusterId);
        assert.deepEqual(await etcd.alarms(), []);
    });

    it("serves the Kubernetes API to the provider's client", async () => {
        sim.advance(NODE_AGE_SECONDS);
        const kube = await openKube();
        assert.equal(await kube.clusterId(), sim.cluster.id);
        assert.equal(await kube.isReady("/readyz/etcd"), true);
        const [node] = await kube.nodes();
        assert.equal(node?.name, "c1");
        assert.equal(node.ready, true);
        // The Node's real age equals its simulated age. Both the store and the server round down to whole seconds.
        const age = (Date.now() - node.readySince) / 1000;
        assert.ok(
            age >= NODE_AGE_SECONDS && age <= sim.now + 3,
            `the Node is ${age} s old after ${sim.now} simulated seconds`,
        );
        const [etcdMember] = await kube.etcdMembers();
        assert.equal(etcdMember?.memberId, sim.members()[0]?.id);
        assert.equal((await kube.controlNodes())[0]?.k0sVersion, K0S_VERSION);
        assert.equal(await kube.hasMke(), false);
    });

    it("deletes a pod immediately if the query sets gracePeriodSeconds to 0", async () => {
        sim.addPod("c1", { name: "slow", namespace: "kube-system", terminationSeconds: 3600 });
        const kube = await openKube();
        await kube.system.deletePod("slow", 0);
        assert.equal(sim.cluster.store.get(RESOURCES.pods, "slow", "kube-system"), undefined);
    });

    it("reports a hung etcd as not ready after two simulated seconds", async () => {
        sim.getHost("c1").hangEtcd();
        const kube = await openKube();
        const before = sim.now;
        assert.equal(await kube.isReady("/readyz/etcd"), false);
        assert.ok(sim.now - before >= 2);
    });

    it("requires the correct sudo password from users other than root", async () => {
        sim.addHost("s1", { address: "10.77.0.51", sudoPassword: "correct password" });
        const runWith = (sudoPassword: string) =>
            openSimHost(sim, "s1", { user: "admin", sudoPassword }).exists("/etc/os-release", deadline());
        assert.equal(await runWith("correct password"), true);
        await assert.rejects(runWith("wrong password"), /does not accept the password/);
    });

    it("closes connections on power loss, and responds again after power-on", async () => {
        const host = connectTo("blank");
        await host.exists("/", deadline());
        sim.getHost("blank").powerOff();
        await assert.rejects(host.exists("/", Deadline.after(500)), { name: /^(Connection|Timeout)Error$/ });
        sim.getHost("blank").powerOn();
        const poll = async () => ({ done: await host.exists("/", deadline()) });
        assert.equal(await waitFor({ stage: "waiting for the host", deadline: deadline(), poll }), true);
    });

    it("logs each script with its host, and reports an unknown script as an invariant violation", async () => {
        await connectTo("blank").exists("/etc/os-release", deadline());
        const scripts = sim.world.events.ofKind("program").map(({ host, detail }) => `${host} ${detail}`);
        assert.deepEqual(scripts, ["blank exists"]);
        sim.assertInvariants();
        await runOverPlainSsh("blank", "unknown-script", {});
        assert.throws(() => sim.assertInvariants(), /does not know the script unknown-script/);
    });
});
