import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { closeAll } from "../../provider/adapters/ssh/pool";
import { UNKNOWN } from "../../provider/model/raw-object";
import { K0S_VERSION, RESOURCES } from "../world/sim";
import { withEnvironment } from "../world/support/ssh-agent";
import { addDatabase, LiveScene } from "./live-scene";

const UNPROTECTED = { drain: { protection: "none" } };
const OLDER = { k0s: "v1.36.2+k0s.0" };
const UPGRADE = { upgrade: "in-place", k0s: { version: K0S_VERSION } };

describe("the live preview of a replacement", () => {
    const scene = new LiveScene();

    it("checks the removal first, then the join on the host as the reset leaves it", async () => {
        await scene.adopt(["w1"]);
        assert.match(
            await scene.preview("w1", { nodeName: "other" }),
            /^w1: live: the removal of 10\.77\.0\.21 passes the preview's checks\nw1: live: joins the cluster as other$/,
        );
        const unfit = scene.preview("w1", { nodeName: "other", preflight: { minCpus: 64 } });
        await assert.rejects(unfit, { name: "RefusedError", message: /CPUs: \d+ found, 64 required/ });
    });

    it("fails if a budget is certain to hold the drain of a delete-first replacement", async () => {
        const drain = { rules: [{ selector: "app=db", volumes: "discard" }] };
        await scene.adopt(["w1"], { drain });
        addDatabase(scene.sim, "w1", 2);
        const preview = scene.preview("w1", { drain, nodeName: "other" });
        await assert.rejects(preview, { name: "RefusedError", message: /budget shop\/db holds db-0: it requires all/ });
    });

    it("fails for a replacement that a local volume is certain to stop", async () => {
        await scene.adopt(["w1"]);
        addDatabase(scene.sim, "w1", 1);
        await assert.rejects(scene.preview("w1", { host: scene.host("w2") }), {
            name: "RefusedError",
            message: /would be refused: .*\s+volume disk .*pod shop\/db-0[^]*PULUMI_MKE_PREVIEW=offline/,
        });
    });

    it("fails for that volume, or for a budget, although the new host is unknown", async () => {
        await scene.adopt(["w1"]);
        const preview = (drain: unknown): Promise<string> => {
            scene.newRun();
            return scene.preview("w1", { host: UNKNOWN, drain, intent: {} });
        };
        assert.match(await preview({}), /the removal of \S+ passes the preview's checks/);
        addDatabase(scene.sim, "w1", 2);
        await assert.rejects(preview({}), { message: /would be refused: .*\s+volume disk/ });
        await assert.rejects(preview({ rules: [{ selector: "app=db", volumes: "discard" }] }), {
            message: /budget shop\/db holds db-0/,
        });
        assert.match(await preview(UNKNOWN), /warning: .* would be refused/);
    });

    it("fails for the Node of a terminated instance that no stack manages", async () => {
        await scene.adopt(["w1"]);
        scene.host("w2");
        scene.sim.addJoinedNode("w2", "worker");
        scene.sim.getHost("w2").powerOff();
        scene.sim.advance(400);
        await assert.rejects(scene.preview("w1", { host: UNKNOWN }), {
            message: /kubectl delete node w2/,
        });
    });

    it("fails for a dead machine whose removal is not permitted", async () => {
        await scene.adopt(["w1"]);
        scene.sim.getHost("w1").powerOff();
        scene.sim.advance(400);
        await assert.rejects(scene.preview("w1", { host: UNKNOWN }), {
            message: /PULUMI_MKE_REMOVE_UNREACHABLE/,
        });
    });

    it("warns of a budget and of local volumes if the removal protects nothing", async () => {
        await scene.adopt(["w1"], UNPROTECTED);
        addDatabase(scene.sim, "w1", 2);
        const output = await scene.preview("w1", { ...UNPROTECTED, host: scene.host("w2") });
        assert.match(output, /^w1: live: joins the cluster as w2$/m);
        assert.match(output, /^w1: warning: the removal would strand data\s+volume disk .*pod shop\/db-0/m);
        assert.match(
            output,
            /^w1: warning: the drain of Node w1 would be held: .*\n +after 300 s the pods are stopped anyway$/m,
        );
    });

    it("does not call a removal permitted while only its successor could attach a zone's volume", async () => {
        const labels = { "topology.kubernetes.io/zone": "a" };
        await scene.adopt(["w1"], { labels });
        addDatabase(scene.sim, "w1", 1);
        const matchExpressions = [{ key: "topology.kubernetes.io/zone", operator: "In", values: ["a"] }];
        const { store } = scene.sim.cluster;
        store.delete(RESOURCES.volumes, "disk");
        store.create(RESOURCES.volumes, {
            metadata: { name: "disk" },
            spec: {
                csi: { driver: "ebs.csi.aws.com", volumeHandle: "vol-1" },
                nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
            },
        });
        const output = await scene.preview("w1", { labels, host: scene.host("w2") });
        assert.match(output, /^w1: live: the removal of \S+ passes its other checks/m);
        assert.match(output, /^w1: warning: the removal is refused unless this changes first\s+volume disk/m);
    });

    it("only warns about a machine that changed triggers may replace", async () => {
        await scene.adopt(["w1"], { triggers: ["old image"] });
        const output = await scene.preview("w1", { triggers: ["new image"], preflight: { minCpus: 64 } });
        assert.match(output, /^w1: warning: the join would be refused: CPUs: \d+ found, 64 required/m);
    });

    it("counts the successor before a controller leaves", async () => {
        await scene.adopt(["c1", "c2", "c3"]);
        const cluster = { ...(scene.program("c1")["cluster"] as object), minControllers: 3 };
        scene.state.set("c1", { ...scene.state.get("c1"), cluster });
        assert.match(
            await scene.preview("c1", { cluster, host: UNKNOWN }),
            /^c1: live: the removal of \S+ passes the preview's checks; only `up` can check its successor$/m,
        );
    });

    it("does not take a lone controller's replacement for the end of the cluster", async () => {
        await scene.adopt(["c1"], { onLastController: "reset" });
        const output = await scene.preview("c1", { host: scene.host("c2") });
        assert.match(
            output,
            /^c1: live: joins [^]*\nc1: live: .* not checked: it depends on the join of 10\.77\.0\.12$/,
        );
    });

    it("assumes that a dead predecessor leaves first, if the program permits that @long", async () => {
        await scene.adopt(["c1", "c2", "c3"]);
        scene.sim.getHost("c3").powerOff();
        scene.sim.advance(300);
        const host = scene.host("c4");
        await assert.rejects(
            scene.preview("c3", { host }),
            /would be refused: the host is unreachable[^]*PULUMI_MKE_REMOVE_UNREACHABLE=10\.77\.0\.13 pulumi up/,
        );
        const output = await withEnvironment({ PULUMI_MKE_REMOVE_UNREACHABLE: "10.77.0.13" }, () =>
            scene.preview("c3", { host }),
        );
        assert.match(
            output,
            /^c3: live: first removes its predecessor 10\.77\.0\.13 .*\nc3: live: joins the cluster as c4$/m,
        );
    }).timeout("3m");
});

describe("the live preview of an update", () => {
    const scene = new LiveScene();

    it("fails if the node is given the controllers of another cluster", async () => {
        await scene.adopt(["w1"]);
        const controllers = [{ host: scene.host("c2"), connection: scene.sim.connectionArgs("c2") }];
        scene.sim.bootstrapController("c2");
        await assert.rejects(scene.preview("w1", { cluster: { controllers } }), { topic: "other-cluster" });
    });

    it("warns that a controller cannot restart beside a stopped one, unless the change needs no restart", async () => {
        await scene.adopt(["c1", "c2", "c3"]);
        scene.sim.getHost("c3").stopService();
        scene.sim.advance(120);
        const output = await scene.preview("c1", { installFlags: ["--debug"] });
        assert.match(output, /^c1: warning: the update would be refused: etcd member c3 .* healthy/);
        assert.match(await scene.preview("c2", { labels: { a: "b" } }), /^c2: live: applies `labels` to c2$/);
    });

    it("fails for a flag that k0s does not have", async () => {
        await scene.adopt(["w1"]);
        assert.match(await scene.preview("w1", { installFlags: ["--debug"] }), /^w1: live: applies `installFlags`/);
        await assert.rejects(scene.preview("w1", { installFlags: ["--unknown"] }), {
            message: /unknown flag: --unknown/,
        });
    });

    it("warns of a missing file that k0s.yaml refers to, unless `files` provides it", async () => {
        await scene.adopt(["c1"]);
        const k0sConfig = { spec: { api: { extraArgs: { "audit-policy-file": "/etc/audit.yaml" } } } };
        assert.equal(
            await scene.preview("c1", { k0sConfig, files: { "/etc/audit.yaml": { content: "{}" } } }),
            "c1: live: applies `k0sConfig`, `files` to c1 (not checked: the values of the k0s settings)",
        );
        assert.match(
            await scene.preview("c1", { k0sConfig, files: UNKNOWN }),
            /^c1: live: applies `k0sConfig` to c1 .*not checked: `files`, manifests, files that k0s\.yaml refers to/,
        );
        scene.newRun();
        assert.match(await scene.preview("c1", { k0sConfig }), /^c1: warning: .* missing files\s+\/etc\/audit\.yaml/);
    });

    it("fails for a budget that holds an upgrade's drain, even without protection", async () => {
        await scene.adopt(["w1", "w2"], {}, OLDER);
        addDatabase(scene.sim, "w1", 2);
        await assert.rejects(scene.preview("w1", { ...UPGRADE, ...UNPROTECTED }), {
            message: /budget shop\/db holds db-0/,
        });
    });

    it("only warns of that budget if an operator may release its pods", async () => {
        await scene.adopt(["w1", "w2"], {}, OLDER);
        addDatabase(scene.sim, "w1", 2, "Cluster");
        const output = await scene.preview("w1", UPGRADE);
        assert.match(output, /^w1: live: upgrades w1 from .* \(not checked: the new k0s binary\)$/m);
        assert.match(output, /^w1: warning: the drain [^]* unless an operator releases [^]* the operation fails$/m);
    });

    it("fails for an unreachable host, unless no change needs the host", async () => {
        await scene.adopt(["w1"]);
        scene.sim.getHost("w1").powerOff();
        await assert.rejects(scene.preview("w1", { labels: { a: "b" } }), {
            name: "RefusedError",
            message: /the update would be refused[^]*Run again once SSH works/,
        });
        assert.match(await scene.preview("w1", { adopt: "never" }), /^w1: live: .* settings are only stored$/);
    });
});

describe("the live preview of a delete", () => {
    const scene = new LiveScene();

    it("identifies the node by its marker, and warns of its volume and of what would hold its drain", async () => {
        await scene.adopt(["c1", "w1"]);
        addDatabase(scene.sim, "w1", 1);
        const output = await scene.previewDelete("w1");
        assert.match(output, /^w1: warning: the removal of 10\.77\.0\.21 would be refused: .*\s+volume disk/m);
        assert.match(output, /^w1: warning: .* shop\/db holds db-0: 1 of 2 pods are healthy, and it requires 1$/m);
    });

    it("does not log in to the host with a password, and still checks the drain", async () => {
        await scene.adopt(["c1", "w1"]);
        addDatabase(scene.sim, "w1", 2);
        closeAll();
        const since = scene.sim.events.length;
        const { hostKey } = scene.state.get("c1") as { hostKey: string };
        const connection = { ...scene.sim.connectionArgs("c1"), hostKey, sudoPassword: "secret" };
        const output = await scene.previewDelete("w1", { connection });
        assert.match(output, /^w1: live: .* not checked: a password or a secret URL requires a pinned host key/);
        assert.match(output, /^w1: warning: the drain of Node w1 would be held/m);
        assert.deepEqual(
            scene.sim.events.slice(since).filter(({ host, kind }) => host === "w1" && kind === "program"),
            [],
        );
    });

    it("does not contact a host that the cluster has no record of", async () => {
        scene.host("w1");
        assert.match(
            await scene.previewDelete("w1"),
            /^w1: live: .* not checked: the cluster of \S+ has no record of it$/,
        );
    });

    it("reports a dead node whose removal is not permitted", async () => {
        await scene.adopt(["c1", "w1"]);
        scene.sim.getHost("w1").powerOff();
        scene.sim.advance(300);
        assert.match(
            await scene.previewDelete("w1"),
            /^w1: warning: .* refused: the host is unreachable, and onUnreachable/,
        );
    }).timeout("1m");
});
