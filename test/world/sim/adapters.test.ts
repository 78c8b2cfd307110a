/** Tests that the provider's adapters can use a simulated host: scripts, file transfers, port forwarding, etcd and the API. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Client } from "ssh2";
import { connectEtcd } from "../../../provider/adapters/etcd/client";
import { buildCommandLine } from "../../../provider/adapters/host/command-line";
import { encodeScript, decodeResult } from "../../../provider/adapters/host/script-protocol";
import { connectKube } from "../../../provider/adapters/kube/client";
import { openHost } from "../../../provider/adapters/ssh/pool";
import type { Host, HostView } from "../../../provider/adapters/host";
import { Deadline, type PollResult, waitFor } from "../../../provider/basics/deadline";
import type { Connection } from "../../../provider/model/inputs";
import { K0S_VERSION, type Simulation, startSimulation } from ".";
import { RESOURCES } from "./model/store";

const PATHS = { dataDir: "/var/lib/k0s", k0sPath: "/usr/local/bin/k0s" };
/** The SSH command that runs a script from standard input. */
const { line: SCRIPT_COMMAND } = buildCommandLine({ kind: "program" }, "root", "");
/** A simulated age that is far longer than the real duration of a test. */
const NODE_AGE_SECONDS = 100_000;
const deadline = (): Deadline => Deadline.afterSeconds(60);

describe("a simulated host over SSH", () => {
    let sim: Simulation;

    beforeEach(async () => {
        sim = await startSimulation();
        sim.addHost("c1", { address: "10.77.0.11" });
        sim.addHost("n1", { address: "10.77.0.21" });
        sim.bootstrapController("c1");
    });

    afterEach(async () => {
        await sim.close();
    });

    function connectTo(name: string): Host {
        const dialOptions = { dialErrorLimit: 0, perDialTimeout: 30 };
        const { proxy, ...args } = sim.connectionArgs(name);
        const connection: Connection = {
            ...args,
            ...dialOptions,
            ...(proxy && { proxy: { ...proxy, ...dialOptions } }),
        };
        return openHost(sim.getHost(name).address, connection).bindToMachine({ machineId: "" });
    }

    it("runs a script for a plain SSH client", async () => {
        const { host, port, user, privateKey } = await sim.directConnectionArgs("n1");
        const output = await execute(
            { host, port, username: user, privateKey },
            SCRIPT_COMMAND,
            encodeScript("exists", { FILE: "/etc/os-release" }, ":"),
        );
        assert.equal(decodeResult(output)?.stdout.toString(), "yes");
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

    it("reports the facts of a blank machine to the provider's probe", async () => {
        const facts = await connectTo("n1").probe(PATHS, deadline());
        assert.equal(facts.binary, undefined);
        assert.deepEqual(facts.units, { controller: undefined, worker: undefined });
        assert.equal(facts.ca.pki, undefined);
        assert.equal(facts.tokenFile, "absent");
    });

    it("streams an executable from one host to another", async () => {
        const [from, to] = [connectTo("c1"), connectTo("n1")];
        const { content, size } = await from.openFile(PATHS.k0sPath, deadline());
        await to.putExecutable(PATHS.k0sPath, content, { size }, deadline());
        assert.equal(await to.k0sVersion(PATHS.k0sPath, deadline()), K0S_VERSION);
    });

    it("distinguishes open, refused and blocked ports", async () => {
        const n1 = connectTo("n1");
        sim.getHost("c1").addFirewallRule({ port: 2380 });
        assert.equal(await n1.probePort("10.77.0.11", 6443, deadline()), "open");
        assert.equal(await n1.probePort("10.77.0.11", 2379, deadline()), "refused");
        assert.equal(await n1.probePort("10.77.0.11", 2380, Deadline.after(1000)), "blocked");
    });

    it("serves etcd to the provider's client", async () => {
        const etcd = await connectEtcd(connectTo("c1"), PATHS.dataDir, deadline());
        try {
            const { members, clusterId } = await etcd.members();
            assert.deepEqual(
                members.map(({ name, peerUrls, learner }) => ({ name, peerUrls, learner })),
                [{ name: "c1", peerUrls: ["https://10.77.0.11:2380"], learner: false }],
            );
            const status = await etcd.status();
            assert.equal(status.leaderId, members[0]?.id);
            assert.equal(status.clusterId, clusterId);
            assert.deepEqual(await etcd.alarms(), []);
        } finally {
            etcd.close();
        }
    });

    it("serves the Kubernetes API to the provider's client", async () => {
        sim.advance(NODE_AGE_SECONDS);
        const kube = await connectKube(connectTo("c1"), PATHS.dataDir, deadline());
        try {
            assert.equal(await kube.clusterId(), sim.cluster.id);
            assert.equal(await kube.isReady("/readyz/etcd"), true);
            const [node] = await kube.nodes();
            assert.equal(node?.name, "c1");
            assert.equal(node.ready, true);
            // The Node's real age equals its simulated age. Both the store and the server round down to whole seconds.
            const age = (Date.now() - node.readySince) / 1000;
            assert.ok(age >= NODE_AGE_SECONDS && age <= sim.now + 3, `${age} s of ${sim.now} s`);
            const [object] = await kube.etcdMembers();
            assert.equal(object?.memberId, sim.members()[0]?.id);
            assert.equal((await kube.controlNodes())[0]?.k0sVersion, K0S_VERSION);
            assert.equal(await kube.hasMke(), false);
        } finally {
            kube.close();
        }
    });

    it("deletes a pod immediately if the query sets gracePeriodSeconds to 0", async () => {
        sim.addPod("c1", { name: "slow", namespace: "kube-system", terminationSeconds: 3600 });
        const kube = await connectKube(connectTo("c1"), PATHS.dataDir, deadline());
        try {
            await kube.system.deletePod("slow", 0);
            assert.equal(sim.cluster.store.get(RESOURCES.pods, "slow", "kube-system"), undefined);
        } finally {
            kube.close();
        }
    });

    it("reports a hung etcd as not ready after two simulated seconds", async () => {
        sim.getHost("c1").hangEtcd();
        const kube = await connectKube(connectTo("c1"), PATHS.dataDir, deadline());
        try {
            const before = sim.now;
            assert.equal(await kube.isReady("/readyz/etcd"), false);
            assert.ok(sim.now - before >= 2);
        } finally {
            kube.close();
        }
    });

    it("requires the correct sudo password from users other than root", async () => {
        sim.addHost("s1", { address: "10.77.0.51", sudoPassword: "open sesame" });
        const { privateKey, port, proxy } = sim.connectionArgs("s1");
        const options = { dialErrorLimit: 0, perDialTimeout: 30, privateKey, port };
        const withPassword = (sudoPassword: string): HostView => {
            const bastion = proxy && { proxy: { ...proxy, ...options, port: proxy.port } };
            return openHost("10.77.0.51", { user: "admin", ...options, ...bastion, sudoPassword });
        };
        assert.equal(await withPassword("open sesame").exists("/etc/os-release", deadline()), true);
        await assert.rejects(
            withPassword("barley").exists("/etc/os-release", deadline()),
            /does not accept the password/,
        );
    });

    it("closes connections on power loss, and responds again after power-on", async () => {
        const n1 = connectTo("n1");
        await n1.exists("/", deadline());
        sim.getHost("n1").powerOff();
        await assert.rejects(n1.exists("/", Deadline.after(500)), { name: /^(Connection|Timeout)Error$/ });
        sim.getHost("n1").powerOn();
        const poll = async (): Promise<PollResult<boolean>> => ({ done: await n1.exists("/", deadline()) });
        assert.equal(await waitFor({ stage: "waiting for n1", deadline: deadline(), poll }), true);
    });

    it("logs each script with its host, and reports an unknown script as an invariant violation", async () => {
        await connectTo("n1").exists("/etc/os-release", deadline());
        assert.deepEqual(
            sim.events.filter(({ kind }) => kind === "program").map(({ host, detail }) => `${host} ${detail}`),
            ["n1 exists"],
        );
        sim.assertInvariants();
        const { host, port, user, privateKey } = await sim.directConnectionArgs("n1");
        await execute({ host, port, username: user, privateKey }, SCRIPT_COMMAND, encodeScript("dance", {}, ":"));
        assert.throws(() => sim.assertInvariants(), /does not know the script dance/);
    });
});

interface SshOptions {
    readonly host: string;
    readonly port: number;
    readonly username: string;
    readonly privateKey: string;
}

function execute(options: SshOptions, command: string, input: string): Promise<Buffer> {
    const client = new Client();
    const output: Buffer[] = [];
    return new Promise<Buffer>((resolve, reject) => {
        client.on("error", reject);
        client.on("ready", () => {
            client.exec(command, (error, channel) => {
                if (error) return reject(error);
                channel.on("data", (chunk: Buffer) => output.push(chunk));
                channel.on("close", () => resolve(Buffer.concat(output)));
                channel.end(input);
            });
        });
        client.connect(options);
    }).finally(() => client.end());
}
