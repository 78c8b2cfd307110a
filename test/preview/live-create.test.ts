import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { UNKNOWN } from "../../provider/model/raw-object";
import { LiveScene } from "./live-scene";

describe("the live preview of a new node", () => {
    const scene = new LiveScene();

    it("reports whether the host joins or is adopted", async () => {
        ["w1", "w2"].forEach((name) => scene.host(name));
        scene.sim.addJoinedNode("w2", "worker");
        assert.equal(await scene.preview("w1", { labels: UNKNOWN }), "w1: live: joins the cluster as w1");
        assert.equal(await scene.preview("w2"), "w2: live: adopts the running node w2");
    });

    it("fails for a host that fails preflight", async () => {
        scene.host("w1", { cpus: 1 });
        const preview = scene.preview("w1", { preflight: { minCpus: 2 } });
        await assert.rejects(preview, { name: "RefusedError", message: /the join would be refused: CPUs: 1 found/ });
    });

    it("fails for another owner's node, a wrong role and a foreign cluster", async () => {
        await scene.adopt(["w1"]);
        const other = { host: scene.sim.getHost("w1").address };
        ["w2", "c2", "c3"].forEach((name) => scene.host(name));
        await assert.rejects(scene.preview("w2", other), { topic: "other-owner" });
        await assert.rejects(scene.preview("c2", other), { topic: "wrong-role" });
        const { cluster } = scene.program("c1");
        scene.sim.bootstrapController("c3");
        await assert.rejects(scene.preview("c3", { cluster }), { message: /#(second|foreign)-cluster/ });
    });

    it("counts the controllers that join earlier in the run", async () => {
        ["c2", "c3"].forEach((name) => scene.host(name));
        const cluster = { ...(scene.program("c1")["cluster"] as object), maxControllers: 2 };
        assert.match(await scene.preview("c2", { cluster }), /joins the cluster/);
        await assert.rejects(scene.preview("c3", { cluster }), { topic: "quorum", message: /would be 3 controllers/ });
    });

    it("fails for a name that an earlier new node takes, and warns if their cluster is unknown", async () => {
        ["w1", "w2"].forEach((name) => scene.host(name, { hostName: "ubuntu" }));
        await scene.preview("w1", { cluster: UNKNOWN });
        assert.match(await scene.preview("w2", { cluster: UNKNOWN }), /^w2: warning: .* name would be taken/);
        assert.equal(await scene.preview("w1"), "w1: live: joins the cluster as ubuntu");
        await assert.rejects(scene.preview("w2"), { topic: "name-taken", message: /Node ubuntu belongs to/ });
    });

    it("only warns of files, which another resource of the run may provide", async () => {
        scene.host("w1");
        scene.sim.getHost("w1").files.write("/etc/motd", "theirs");
        const files = { "/etc/motd": { content: "ours" } };
        assert.match(await scene.preview("w1", { files }), /^w1: warning: .* would overwrite .*\s+\/etc\/motd/);
        scene.newRun();
        const k0sConfig = { spec: { api: { extraArgs: { "audit-policy-file": "/etc/typo.yaml" } } } };
        scene.host("c2");
        assert.match(await scene.preview("c2", { k0sConfig }), /^c2: warning: .* exist neither .*\s+.*typo\.yaml/m);
    });

    it("fails for a flag that k0s does not have", async () => {
        scene.host("w1");
        await assert.rejects(scene.preview("w1", { installFlags: ["--unknown"] }), {
            message: /unknown flag: --unknown/,
        });
    });

    it("names the checks that need a write or an unknown input", async () => {
        scene.host("w1");
        assert.equal(
            await scene.preview("w1", { k0s: { localPath: __filename }, mke: UNKNOWN }),
            "w1: live: joins the cluster as w1 (not checked: MkeConfig, the k0s binary)",
        );
    });

    it("names what it cannot check, without a warning", async () => {
        ["w1", "w2"].forEach((name) => scene.host(name));
        scene.sim.getHost("w2").powerOff();
        assert.match(
            await scene.preview("w1", { host: UNKNOWN }),
            /^w1: live: the join was not checked: `host` not known/,
        );
        assert.match(await scene.preview("w1", { triggers: [UNKNOWN] }), /^w1: live: .*machine may not exist yet$/);
        assert.match(await scene.preview("w2"), /^w2: live: the join was not checked: .*10\.77\.0\.22/);
    });

    it("runs only the preflight checks while its cluster is unknown", async () => {
        scene.host("w1", { cpus: 1 });
        const inputs = (minCpus: number): Record<string, unknown> => ({ cluster: UNKNOWN, preflight: { minCpus } });
        assert.match(
            await scene.preview("w1", inputs(1)),
            /^w1: live: the host passes preflight; .*`cluster` is not known/,
        );
        await assert.rejects(scene.preview("w1", inputs(2)), { message: /CPUs: 1 found/ });
    });

    it("assumes the stack's only cluster, and then fails for nothing that depends on it", async () => {
        ["c2", "w1", "w2"].forEach((name) => scene.host(name));
        await scene.preview("c2");
        assert.match(await scene.preview("w1", { cluster: UNKNOWN }), /^w1: live: joins the cluster as w1, assuming/);
        const output = await scene.preview("w2", { cluster: UNKNOWN, adopt: "required" });
        assert.match(output, /^w2: live: the join would be refused now, but its `cluster` is not known yet/);
    });

    it("warns of a broken bystander, unless an earlier step repairs a node", async () => {
        await scene.adopt(["w1"]);
        scene.host("w2");
        scene.sim.getHost("w1").stopService();
        scene.sim.advance(300);
        assert.match(await scene.preview("w2"), /^w2: warning: the join would be refused: .*w1/);
        assert.match(await scene.preview("w1"), /^w1: live: repairs w1: k0sworker is not running/);
        assert.match(await scene.preview("w2"), /^w2: live: .* but it depends on the earlier changes to w1/);
    });

    it("waits for unreachable controllers only once @long", async () => {
        ["w1", "w2"].forEach((name) => scene.host(name));
        scene.sim.getHost("c1").powerOff();
        assert.match(await scene.preview("w1"), /^w1: live: the join was not checked: finding a usable controller/);
        assert.equal(
            await scene.preview("w2"),
            "w2: live: the join was not checked: none of the controllers can be used",
        );
    }).timeout("3m");
});
