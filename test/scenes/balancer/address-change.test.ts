import assert from "node:assert/strict";
import { UNKNOWN } from "../../../provider/model/raw-object";
import { BALANCER_ADDRESS, type Scene } from "../../world/engine/scene";
import { registerProgram } from "../../world/engine/scene-program";
import { addSecondBalancer, configsOf, SECOND_BALANCER, withSpec } from "../../world/engine/settings";
import { launchUnmanaged } from "../../world/sim";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isScript } from "../../world/engine/events";

const start = { cp: "c1", balancer: "spread", token: {} } as const;
const NEW_BALANCER = withSpec({ api: { externalAddress: SECOND_BALANCER } });
const BALANCER = { urn: "balancer", custom: true, outputs: { dnsName: BALANCER_ADDRESS } };
const LEFT_BEHIND = /workers that no stack manages cannot follow .*\s+i1 will lose the API/;

/** Pulumi's mocks do not pass an unknown value on as the engine does, so it is inserted after the registration. */
async function previewUnknownAddress({ sim, stack }: Scene, edit: object = {}): Promise<string> {
    const { program, dependencies } = await registerProgram(sim, stack, start, "preview");
    const inputs = { ...program.get("cp-n1"), ...edit, k0sConfig: { spec: { api: { externalAddress: UNKNOWN } } } };
    const outcomes = await stack.preview(new Map(program).set("cp-n1", inputs), {
        dependencies,
        onOutput: () => undefined,
    });
    return outcomes.map(({ error }) => error?.message).join();
}

describeScenes("a new external address with unmanaged workers", __filename, [
    {
        title: "is refused by the preview and by up, and the advice keeps the workers running",
        start,
        async play(scene) {
            for (const name of ["i1", "gone"]) launchUnmanaged(scene.sim, name, 1);
            await scene.wait(30);
            scene.sim.getHost("gone").powerOff();
            await scene.wait(120);
            addSecondBalancer(scene);
            scene.stack.otherResources.push(BALANCER);
            assert.match(await previewUnknownAddress(scene), LEFT_BEHIND);
            assert.match(await previewUnknownAddress(scene, { host: UNKNOWN }), LEFT_BEHIND);
            assert.match(await scene.preview(NEW_BALANCER), LEFT_BEHIND);
            assert.match(await scene.preview({ ...NEW_BALANCER, cp: "c2" }), LEFT_BEHIND);
            const [, variable = "", value] = /(\w+)=(\S+) pulumi up$/m.exec(await scene.tryUp(NEW_BALANCER)) ?? [];
            const options = { env: { [variable]: value } };
            assert.equal(await scene.preview(NEW_BALANCER, options), "");
            await scene.up(NEW_BALANCER, options);
            await scene.wait(120);
            assert.ok(scene.usable.includes("i1"));
            assert.equal(scene.stack.state.get("token")?.outs["joinAddress"], `https://${SECOND_BALANCER}:6443`);
            await scene.up(NEW_BALANCER);
        },
    },
    {
        title: "only causes a warning if the state shows that the stack cannot delete the old balancer",
        start: { ...start, ...withSpec({ api: { externalAddress: BALANCER_ADDRESS } }) },
        async play(scene) {
            launchUnmanaged(scene.sim, "i1", 1);
            await scene.wait(30);
            addSecondBalancer(scene);
            for (const option of [{ external: true }, { retainOnDelete: true }, { custom: false }])
                scene.stack.otherResources.push({ ...BALANCER, ...option });
            assert.match(await scene.preview(NEW_BALANCER, { failsExport: true }), LEFT_BEHIND);
            assert.equal(await scene.preview(NEW_BALANCER), "");
            await scene.up(NEW_BALANCER);
            assert.match(scene.warnings, LEFT_BEHIND);
        },
    },
    {
        title: "can be reverted until the join token has the new address",
        start: { ...start, ...withSpec({ api: { externalAddress: BALANCER_ADDRESS } }) },
        async play(scene) {
            const env = { PULUMI_MKE_ALLOW_SETTING_CHANGE: "spec.api.externalAddress" };
            launchUnmanaged(scene.sim, "i1", 1);
            await scene.wait(30);
            addSecondBalancer(scene);
            scene.stack.otherResources.push(BALANCER, { ...BALANCER, outputs: { dnsName: SECOND_BALANCER } });
            await scene.up(NEW_BALANCER, { env, targets: ["cp-n1"] });
            assert.equal(await scene.preview(), "");
            await scene.up();
            await scene.up(NEW_BALANCER, { env });
            assert.match(await scene.preview(), LEFT_BEHIND);
        },
    },
    {
        title: "is reverted in one run after a kill",
        start: {
            ...start,
            cp: "c1 c2 c3",
            ...withSpec({ api: { externalAddress: BALANCER_ADDRESS } }),
        },
        async play(scene) {
            launchUnmanaged(scene.sim, "i1", 1);
            await scene.wait(30);
            addSecondBalancer(scene);
            scene.once((event) => isScript("service")(event) && event.host === "c2", scene.kill);
            await scene.tryUp(NEW_BALANCER, { env: { PULUMI_MKE_ALLOW_SETTING_CHANGE: "spec.api.externalAddress" } });
            await scene.up();
            for (const { spec } of configsOf(scene)) assert.equal(spec?.api?.externalAddress, BALANCER_ADDRESS);
            assert.equal(scene.stack.state.get("token")?.outs["joinAddress"], `https://${BALANCER_ADDRESS}:6443`);
        },
    },
    {
        title: "does not reach the join token while the update of a controller is deferred",
        start: {
            ...start,
            cp: "c1 c2 c3",
            ...withSpec({ api: { externalAddress: BALANCER_ADDRESS } }),
        },
        async play(scene) {
            const env = { PULUMI_MKE_ALLOW_SETTING_CHANGE: "spec.api.externalAddress" };
            const joinAddress = () => scene.stack.state.get("token")?.outs["joinAddress"] ?? assert.fail("no token");
            const before = joinAddress();
            launchUnmanaged(scene.sim, "i1", 1);
            await scene.wait(30);
            addSecondBalancer(scene);
            scene.sim.getHost("c3").powerOff();
            await scene.wait(200);
            // c1 cannot restart before c4 has joined, which Pulumi starts after it.
            const edit = { ...NEW_BALANCER, cp: "c1 c2 c4", all: { onUnreachable: "remove-from-cluster" } } as const;
            assert.match(await scene.tryUp(edit, { env }), /^token: .*the update of c1 was deferred/);
            assert.equal(joinAddress(), before);
            await scene.up(edit, { env });
            assert.equal(joinAddress(), `https://${SECOND_BALANCER}:6443`);
        },
    },
]);
