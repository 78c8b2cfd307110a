/** Runs examples/ec2-mke on controllers that have mkectl's layout, up to the preview of their replacement. */
import assert from "node:assert/strict";
import { before, it } from "mocha";
import { ADD_UBUNTU_USER } from "./aws/fleet";
import { describeExample, inZones } from "./aws/suite";
import { eventually } from "./checks";
import { k0sInvocationIds, readClusterId } from "./inspect";
import { bootMachineAfter, c1, c2, c3, PREFLIGHT } from "./machines";
import { createMkeConfig, installLikeMkectl } from "./mkectl";

const EXISTING = [c1, c2, c3] as const;
const EXISTING_SETTINGS = { "existing-a": c1.address, "existing-b": c2.address, "existing-c": c3.address };
const PORTS = [443, 6443, 8132, 9443];

describeExample({ name: "ec2-mke" }, (lab) => {
    before("builds the cluster and configures the stack", async () => {
        const { account, balancer, stack } = lab();
        for (const port of PORTS)
            await stack.engine.configure({ [`targetGroup-${port}`]: await account.createTargetGroup(port, EXISTING) });
        for (const machine of EXISTING) await bootMachineAfter(ADD_UBUNTU_USER, machine);
        await installLikeMkectl(c1, "controller");
        await eventually(60, async () => assert.deepEqual(balancer.healthyPorts(c1.address), [6443, 9443]));
        for (const machine of [c2, c3]) await installLikeMkectl(machine, "controller", c1);
        await createMkeConfig(EXISTING, []);

        const subnet = await account.createSubnet("10.77.0.64/26");
        await stack.engine.configure({
            clusterId: await readClusterId(c1),
            securityGroup: await account.createSecurityGroup(),
            targetType: "ip",
            ...inZones("subnet", () => subnet),
            ...EXISTING_SETTINGS,
        });
        stack.addInputs({ MkeControlPlane: { preflight: PREFLIGHT, installFlags: ["--ignore-pre-flight-checks"] } });
    });

    it("adopts the controllers without a restart", async () => {
        const invocationIds = await k0sInvocationIds(EXISTING);
        await lab().stack.pulumi("up");
        assert.equal((await lab().stack.engine.resourceNames("mke:ControllerNode")).length, 3);
        assert.deepEqual(await k0sInvocationIds(EXISTING), invocationIds);
    });

    it("previews their replacement by instances that are attached to every target group", async () => {
        await lab().stack.engine.command("config", "rm-all", ...Object.keys(EXISTING_SETTINGS));
        const steps = (await lab().stack.pulumi("preview")).flatMap((event) => event.resourcePreEvent?.metadata ?? []);
        const count = (op: string, type: string): number =>
            steps.filter((step) => step.op === op && step.type.endsWith(type)).length;
        assert.equal(count("create", ":Instance"), 3);
        assert.equal(count("create", ":TargetGroupAttachment"), 3 * PORTS.length);
        assert.equal(count("replace", ":ControllerNode"), 3);
    });
});
