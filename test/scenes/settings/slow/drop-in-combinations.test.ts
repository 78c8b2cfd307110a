import assert from "node:assert/strict";
import { ran, type Scene } from "../../../world/engine/scene";
import { isRestart, NEXT_PATCH, runningVersion, upgradeTo } from "../../../world/support/upgrade";
import { K0S_VERSION } from "../../../world/sim";
import {
    assertSettled,
    BAD,
    contentOn,
    describeWithContainerd,
    FIXED,
    GOOD,
    MIRRORS,
    OTHER_DROP_IN,
    plain,
    RESTORED,
    withDropIn,
} from "../drop-in-scenes";

const MAINTENANCES = {
    "a reboot": { id: "1", reboot: "always" as const },
    "commands and a reboot": { id: "1", reboot: "always" as const, commands: ["echo patch"] },
};

describeWithContainerd("a drop-in that stops the CRI plugin, beside another change", __filename, [
    ...["revert", "correction"].flatMap((next) => [
        ...Object.entries(MAINTENANCES).map(([subject, maintenance]) => ({
            title: `is rolled back before the only controller reboots for ${subject}, and a ${next} works`,
            start: plain,
            async play(scene: Scene) {
                assert.match(await scene.tryUp({ plane: { maintenance, ...withDropIn(BAD) } }), RESTORED);
                assert.deepEqual([contentOn(scene, "c1"), scene.sim.getHost("c1").bootCount], [[undefined], 0]);
                await scene.up(next === "revert" ? {} : { plane: { maintenance, ...withDropIn(FIXED) } });
                assert.equal(scene.sim.getHost("c1").bootCount, next === "revert" ? 0 : 1);
                assertSettled(scene, "c1 w1 w2");
            },
        })),
        {
            title: `is rolled back before a patch upgrade restarts k0s, and a ${next} works`,
            start: { cp: "c1 c2 c3", plain: true },
            async play(scene: Scene) {
                const upgrade = upgradeTo(scene.sim, NEXT_PATCH);
                assert.match(await scene.tryUp({ all: { ...upgrade, ...withDropIn(BAD) } }), RESTORED);
                assert.deepEqual(scene.sim.events.filter(isRestart), []);
                const correction = { ...upgrade, ...withDropIn(FIXED) };
                await scene.up({ all: next === "revert" ? upgradeTo(scene.sim, K0S_VERSION) : correction });
                assert.equal(runningVersion(scene.sim.getHost("c3")), next === "revert" ? K0S_VERSION : NEXT_PATCH);
                assertSettled(scene, "c1 c2 c3");
            },
        },
    ]),
    {
        title: "stays if maintenance commands supply what it needs",
        start: { cp: "c1", pools: { pool: "w1" } },
        async play(scene) {
            const { files } = scene.sim.getHost("w1");
            const content = `${GOOD}base_runtime_spec = "/etc/spec.json"\n`;
            scene.once(ran("echo prepare"), () => files.write("/etc/spec.json", "{}"));
            const maintenance = { id: "1", reboot: "never" as const, commands: ["echo prepare"] };
            await scene.up({ args: { pool: { ...withDropIn(content), maintenance } } });
            assert.deepEqual(contentOn(scene, "w1"), [content]);
            assertSettled(scene, "c1 w1");
        },
    },
    ...Object.entries({ worker: { pools: { pool: "w1 w2 w3" } }, controller: { cp: "c1 c2" } }).map(
        ([role, nodes]) => ({
            title: `is named as the reason why a new ${role} does not come up, and a correction works`,
            start: plain,
            async play(scene: Scene) {
                const name = role === "worker" ? "w3" : "c2";
                scene.sim.getHost(name).files.write(OTHER_DROP_IN, MIRRORS);
                const errors = await scene.tryUp({ ...nodes, per: { [name]: withDropIn(GOOD) } });
                assert.match(errors, /containerd's CRI plugin does not load[^]*correct the drop-ins/);
                await scene.up({ ...nodes, per: { [name]: withDropIn("version = 3\n") } });
                assertSettled(scene, `c1 ${name}`);
            },
        }),
    ),
]);
