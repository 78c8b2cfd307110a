import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { SimMke } from "../../world/sim/mke";
import {
    useShortLockRelease,
    runUntilKilled,
    captureLog,
    ChangeRecorder,
    TestCluster,
} from "../../world/support/test-cluster";

const MARKED = "program w1 write-file /etc/pulumi-mke/node.json";
const DRIFT = ["an earlier change of its k0s settings was interrupted"];
const ROLLED_BACK = ["an earlier change of its k0s settings was rolled back"];

describe("a change of k0s settings", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;

    afterEach(() => world.close());

    const argsOf = (name: string): readonly string[] => world.sim.getHost(name).units.installed?.args ?? [];
    const invocation = (name: string): string | undefined => world.sim.getHost(name).units.daemon?.invocationId;
    const settings = (outs: RawObject): unknown[] => [outs["status"], outs["drift"]];

    it("that was killed before the restart is seen by a refresh, and taken back where the program took it back", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const made = await world.create("c3");
        const unit = "program c3 service reread";
        new ChangeRecorder(world.sim, { change: unit, occurrence: 1 });
        await runUntilKilled(world, () => world.update("c3", made.id, made.outs, { installFlags: ["--debug"] }));
        assert.ok(argsOf("c3").includes("--debug=true"));
        const running = invocation("c3");

        const outs = await world.refresh("c3", made);
        assert.deepEqual(settings(outs), ["degraded", DRIFT]);
        assert.deepEqual(settings(await world.refresh("c3", { id: made.id, outs })), ["degraded", DRIFT]);
        const found = await world.update("c3", made.id, outs);
        assert.deepEqual(settings(found), ["ready", []]);
        assert.equal(argsOf("c3").includes("--debug=true"), false);
        assert.notEqual(invocation("c3"), running, "it may have started with the flag");
        await world.settle();
        assert.deepEqual(settings(await world.refresh("c3", { id: made.id, outs: found })), ["ready", []]);
        world.sim.assertInvariants(/not a pulumi-mke program/);
    });

    it("reaches MkeConfig, also after it was killed between the restart and that", async () => {
        world = await TestCluster.start(["c2", "w1"]);
        const { sim } = world;
        const mke = new SimMke(sim.cluster, []);
        const flags = (): unknown => mke.hosts.map((host) => (host as { installFlags?: unknown }).installFlags);
        const key = { mke: { keyPath: "/keys/w1.pem" } };
        const made = await world.create("w1", key);
        assert.deepEqual(flags(), [undefined]);
        const more = { ...key, installFlags: ["--debug"] };
        const restarted = "program w1 service restart";
        const watch = new ChangeRecorder(sim, { change: MARKED, occurrence: 3 });
        await runUntilKilled(world, () => world.update("w1", made.id, made.outs, more));
        assert.ok(watch.hasKilled && watch.killPoints.some(({ change }) => change === restarted));
        assert.deepEqual(flags(), [undefined]);

        const outs = await world.refresh("w1", made);
        assert.deepEqual(settings(outs), ["degraded", DRIFT]);
        const running = invocation("w1");
        const found = await world.update("w1", made.id, outs, more);
        assert.deepEqual([settings(found), flags()], [["ready", []], [["--debug"]]]);
        assert.equal(invocation("w1"), running, "k0s ran with them already");

        // Killed once more, after the entry was written, and taken back by the program.
        const listed = "api-write c1 PATCH /apis/mke.mirantis.com/v1alpha1/namespaces/mke/mkeconfigs/mke";
        const again = new ChangeRecorder(sim, { change: listed, occurrence: 1 });
        await runUntilKilled(world, () =>
            world.update("w1", made.id, found, { ...key, installFlags: ["--profile=x"] }),
        );
        assert.ok(again.hasKilled);
        assert.deepEqual(flags(), [["--profile=x"]]);
        const drifted = await world.refresh("w1", { id: made.id, outs: found });
        const back = await world.update("w1", made.id, drifted, more);
        assert.deepEqual([settings(back), flags()], [["ready", []], [["--debug"]]]);
        assert.ok(argsOf("w1").includes("--debug=true") && !argsOf("w1").includes("--profile=x"));
        world.sim.assertInvariants(/not a pulumi-mke program/);
    });

    it("gives k0s its variables, and gives them back where somebody took them away", async () => {
        world = await TestCluster.start(["w1"]);
        const { files } = world.sim.getHost("w1");
        const given = { environment: { HTTP_PROXY: "http://user:word@proxy" } };
        const made = await world.create("w1");
        const first = invocation("w1");
        const outs = await world.update("w1", made.id, made.outs, given);
        const second = invocation("w1");
        assert.deepEqual([settings(outs), second === first], [["ready", []], false]);
        assert.doesNotMatch(files.text("/etc/pulumi-mke/node.json") ?? "", /word/);
        await world.settle();
        assert.deepEqual(settings(await world.refresh("w1", { id: made.id, outs })), ["ready", []]);

        files.remove("/etc/systemd/system/k0sworker.service.d/pulumi-mke.conf");
        const drifted = await world.refresh("w1", { id: made.id, outs });
        assert.deepEqual(settings(drifted), [
            "degraded",
            ["the environment of the k0s service differs from the program"],
        ]);
        const found = await world.update("w1", made.id, drifted, given);
        assert.deepEqual([settings(found), invocation("w1") === second], [["ready", []], false]);
        await world.settle();
        assert.deepEqual(settings(await world.refresh("w1", { id: made.id, outs: found })), ["ready", []]);

        const without = await world.update("w1", made.id, found);
        assert.deepEqual([settings(without), files.exists("/etc/pulumi-mke/k0s.env")], [["ready", []], false]);
        world.sim.assertInvariants();
    });

    it("after which a worker does not come up is put back, and told", async () => {
        world = await TestCluster.start(["w1"]);
        const made = await world.create("w1");
        const before = argsOf("w1");
        const { sim } = world;
        sim.onEvent(({ kind, detail, host }) => {
            const { installed } = sim.getHost("w1").units;
            if (
                kind === "host" &&
                host === "w1" &&
                detail === "k0sworker runs" &&
                installed?.flag("profile") === "wrong"
            )
                sim.world.clock.after(0, () => installed.crash("Error: cannot start"));
        });
        await assert.rejects(
            world.update("w1", made.id, made.outs, { installFlags: ["--profile=wrong"], timeouts: { api: 20 } }),
            (error: Error) => {
                assert.match(error.message, /old settings were restored, and k0s runs with them/);
                return true;
            },
        );
        assert.deepEqual(argsOf("w1"), before);
        sim.onEvent(undefined);
        await world.settle();
        assert.deepEqual(settings(await world.refresh("w1", made)), ["degraded", ROLLED_BACK]);
        const found = await world.update("w1", made.id, made.outs, { installFlags: ["--profile=right"] });
        assert.deepEqual(settings(found), ["ready", []]);
        sim.assertInvariants();
    });

    it("after which a controller does not come up is put back, and the next one is not touched", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const made = await world.create("c3");
        const before = argsOf("c3");
        const { sim } = world;
        // k0s ends at each start for as long as it has the flag.
        sim.onEvent(({ kind, detail, host }) => {
            const { installed } = sim.getHost("c3").units;
            if (
                kind === "host" &&
                host === "c3" &&
                detail === "k0scontroller runs" &&
                installed?.flag("debug") === "true"
            )
                sim.world.clock.after(0, () => installed.crash("Error: cannot start"));
        });
        const lines = await captureLog(async () => {
            await assert.rejects(
                world.update("c3", made.id, made.outs, { installFlags: ["--debug"], timeouts: { api: 20 } }),
                /old settings were restored/,
            );
        });
        assert.ok(
            lines.some((line) => line.includes("restoring the old settings … done")),
            lines.join("\n"),
        );
        assert.deepEqual(argsOf("c3"), before);
        sim.onEvent(undefined);
        await world.settle();
        const outs = await world.refresh("c3", made);
        assert.deepEqual(settings(outs), ["degraded", ROLLED_BACK]);
        const found = await world.update("c3", made.id, outs);
        assert.deepEqual(settings(found), ["ready", []]);
        sim.assertInvariants();
    });

    it("is given to a node whose join failed because of what k0s was given", async () => {
        world = await TestCluster.start([]);
        const { sim } = world;
        sim.onEvent(({ kind, detail, host }) => {
            const { installed } = sim.getHost("w1").units;
            if (
                kind === "host" &&
                host === "w1" &&
                detail === "k0sworker runs" &&
                installed?.flag("profile") === "wrong"
            )
                sim.world.clock.after(0, () => installed.crash("Error: cannot start"));
        });
        const timeouts = { ready: 5 };
        const wrong = { installFlags: ["--profile=wrong"], timeouts };
        const error = await world.create("w1", wrong).then(
            () => assert.fail("it joined"),
            (thrown: unknown) => thrown as { id: string; properties: RawObject },
        );
        const found = await world.update("w1", error.id, error.properties, {
            installFlags: ["--profile=right"],
            timeouts,
        });
        assert.deepEqual(settings(found), ["ready", []]);
        assert.ok(argsOf("w1").includes("--profile=right"));
    });

    it("is refused while another controller is broken, with nothing changed", async () => {
        world = await TestCluster.start(["c2", "c3"]);
        const made = await world.create("c3");
        const [before, running] = [argsOf("c3"), invocation("c3")];
        world.sim.getHost("c2").stopService();
        await assert.rejects(
            world.update("c3", made.id, made.outs, { installFlags: ["--debug"] }),
            /c2 .*is not healthy/,
        );
        assert.deepEqual([argsOf("c3"), invocation("c3")], [before, running]);
        assert.equal(world.sim.getHost("c3").files.text("/etc/pulumi-mke/node.json")?.includes("reinstall"), false);
    });

    it("reaches the only controller there is, and each of two", async () => {
        for (const others of [[], ["c2"]]) {
            world = await TestCluster.start(others);
            const made = await world.create("c1");
            const members = world.sim.members();
            const lines = await captureLog(async () => {
                const outs = await world.update("c1", made.id, made.outs, { installFlags: ["--debug"] });
                assert.deepEqual(settings(outs), ["ready", []]);
            });
            assert.ok(
                lines.some((line) =>
                    line.endsWith("the Kubernetes API is unavailable until this controller has restarted"),
                ),
            );
            assert.ok(argsOf("c1").includes("--debug=true"));
            assert.deepEqual(world.sim.members(), members);
            await world.close();
        }
    });
});
