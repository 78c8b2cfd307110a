/** Tests that the provider copies the files that k0s depends on to new nodes, and deletes them on removal. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { type SimHost, type Simulation, startSimulation } from "../../world/sim";
import { checkedInputs, checkAndCreate } from "../../world/sim/node-inputs";
import { controller, newRun, worker } from "../../world/support/provider";

const ENCRYPTION = "/var/lib/k0s/encryption.cfg";
const POLICY = "/etc/k0s/audit-policy.yaml";
const AUDIT_LOG = "/var/log/k0s/audit/audit.log";
const SECRET =
    "kind: EncryptionConfiguration\nresources: [{ providers: [{ secretbox: { keys: [{ secret: c2VjcmV0 }] } }] }]";
const CERTS = "/etc/containerd/certs.d/registry.example.com";
const UNIT = "/etc/systemd/system/etcd-maintenance.service";
const MAINTENANCE = "/usr/local/bin/etcd-maintenance";

const extraArgs = {
    "encryption-provider-config": ENCRYPTION,
    "audit-policy-file": POLICY,
    "audit-log-path": AUDIT_LOG,
};

/** The first controller has the files that MKE 4 installs. */
describe("copying cluster files to a new node", () => {
    let sim: Simulation;
    let c1: SimHost;
    let c2: SimHost;
    let w1: SimHost;

    beforeEach(async () => {
        newRun();
        sim = await startSimulation({ speed: 30 });
        c1 = sim.addHost("c1", { address: "10.77.0.11" });
        c2 = sim.addHost("c2", { address: "10.77.0.12" });
        w1 = sim.addHost("w1", { address: "10.77.0.31" });
        sim.bootstrapController("c1", { spec: { api: { extraArgs } } });
        for (const name of ["etcd", "kube-apiserver"]) c1.users.add(name);
        c1.files.write(POLICY, "rules: []", 0o644);
        c1.files.write(ENCRYPTION, SECRET, 0o600);
        c1.files.setOwner(ENCRYPTION, { user: "kube-apiserver", group: "root", mode: 0o600 });
        c1.files.mkdir("/var/log/k0s/audit");
        c1.files.setOwner("/var/log/k0s/audit", { user: "kube-apiserver", group: "kube-apiserver", mode: 0o700 });
    });

    afterEach(async () => {
        await sim.close();
    });

    const inputs = (host: SimHost, overrides: RawObject = {}): RawObject => ({
        host: host.address,
        connection: sim.connectionArgs(host.name),
        cluster: { controllers: [{ host: c1.address, connection: sim.connectionArgs("c1") }] },
        owner: `test/${host.name}`,
        ...overrides,
    });

    async function create(
        kind: typeof controller,
        host: SimHost,
        overrides: RawObject = {},
    ): Promise<{ id: string; outs: RawObject }> {
        return checkAndCreate(kind, inputs(host, overrides));
    }

    /** Fails c2's join partway, and returns the state that Pulumi would store. */
    async function interruptedJoin(): Promise<{ readonly id: string; readonly properties: RawObject }> {
        c2.failingScripts.set("install-service", "no space left on device");
        let state: { readonly id: string; readonly properties: RawObject } | undefined;
        await create(controller, c2).catch((error: unknown) => {
            state = error as typeof state;
        });
        assert.ok(state?.id);
        return state;
    }

    const filesOf = ({ files }: SimHost): string[] =>
        [
            ENCRYPTION,
            POLICY,
            "/var/log/k0s",
            `${CERTS}/ca.crt`,
            UNIT,
            MAINTENANCE,
            "/etc/k0s",
            "/etc/pulumi-mke",
        ].filter((path) => files.exists(path));

    it("preserves mode and owner on a controller, and the removal deletes the copies", async () => {
        const { id, outs } = await create(controller, c2);
        assert.equal(c2.files.text(ENCRYPTION), SECRET);
        assert.deepEqual(c2.files.owner(ENCRYPTION), { user: "kube-apiserver", group: "root", mode: 0o600 });
        assert.equal(c2.files.owner("/var/log/k0s/audit").user, "kube-apiserver");
        assert.equal(c2.files.owner("/var/log/k0s/audit").mode, 0o700);
        assert.equal(c2.files.text(POLICY), "rules: []");
        assert.ok(!c2.files.exists(AUDIT_LOG));
        await controller.delete(id, outs);
        assert.deepEqual(filesOf(c2), []);
        assert.equal(c1.files.text(ENCRYPTION), SECRET);
        sim.assertInvariants();
    });

    it("refuses the join if a required file exists on neither host, without changes and without leaking a secret", async () => {
        c1.files.remove(POLICY);
        await assert.rejects(create(controller, c2), (error: Error) => {
            assert.match(error.message, /audit-policy\.yaml \(spec\.api\.extraArgs\.audit-policy-file\)/);
            assert.match(error.message, /runbook\.md#configuration-files/);
            assert.ok(!error.message.includes("c2VjcmV0"));
            return true;
        });
        assert.deepEqual(filesOf(c2), []);
        assert.equal(c2.units.installed, undefined);
        assert.equal(sim.members().length, 1);
        sim.assertInvariants();
    });

    it("lets an interrupted join resume on a host that already has the copies", async () => {
        const state = await interruptedJoin();
        assert.equal(c2.files.text(ENCRYPTION), SECRET);
        c2.failingScripts.clear();
        newRun();
        const { outs } = await controller.update(
            state.id,
            state.properties,
            await checkedInputs(controller, inputs(c2)),
        );
        assert.equal(outs["status"], "ready");
        assert.equal(c2.files.owner(ENCRYPTION).user, "kube-apiserver");
        await controller.delete(state.id, outs);
        assert.deepEqual(filesOf(c2), []);
    });

    it("is undone if the node is removed before k0s was installed", async () => {
        const state = await interruptedJoin();
        await controller.delete(state.id, state.properties);
        assert.deepEqual(filesOf(c2), []);
        sim.assertInvariants();
    });

    it("includes registry certificates for workers", async () => {
        c1.files.write(`${CERTS}/ca.crt`, "CA", 0o644);
        const { id, outs } = await create(worker, w1);
        assert.deepEqual(filesOf(w1), [`${CERTS}/ca.crt`, "/etc/k0s", "/etc/pulumi-mke"]);
        await worker.delete(id, outs);
        assert.deepEqual(filesOf(w1), []);
    });

    it("includes the etcd maintenance service for controllers", async () => {
        c1.files.write(MAINTENANCE, "program", 0o755);
        c1.files.write(UNIT, `[Service]\nExecStart=${MAINTENANCE} serve\n`);
        const { id, outs } = await create(controller, c2);
        assert.deepEqual([c2.files.text(MAINTENANCE), c2.files.exists(UNIT)], ["program", true]);
        await controller.delete(id, outs);
        assert.deepEqual(filesOf(c2), []);
        const actions = sim.events
            .filter(({ detail, host }) => host === "c2" && detail.startsWith("unit "))
            .map(({ detail }) => detail);
        assert.deepEqual(
            actions,
            ["up", "down", "forget"].map((action) => `unit etcd-maintenance.service ${action}`),
        );
    });
});
