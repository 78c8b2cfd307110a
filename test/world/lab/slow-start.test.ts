/** A slow API server is given time, whereas one that keeps exiting is rolled back. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { describeOnOwnLab, type DesiredNodes, type Lab } from "./lab";
import { c1, c2, c3, type Machine, runOn, writeFileCommand } from "./machines";

const DELAY_SECONDS = 100;
/** Suspends the next API server that k0s starts. Unlike a wrapper, this also works with embedded binaries. */
const DELAY_SCRIPT = `
old=$(cat /run/k0s/kube-apiserver.pid)
until new=$(cat /run/k0s/kube-apiserver.pid 2>/dev/null) && [ -n "$new" ] && [ "$new" != "$old" ]; do sleep 0.1; done
kill -STOP "$new"
sleep ${DELAY_SECONDS}
kill -CONT "$new"
`;

function withApiArgs(controllers: readonly Machine[], extraArgs: Record<string, string>): DesiredNodes {
    return { controllers, controllerInputs: { k0sConfig: { spec: { api: { extraArgs } } } } };
}

function countStarts(machines: readonly Machine[]): Promise<number[]> {
    const command = "journalctl -u k0scontroller --output=cat | grep -c '^Started k0scontroller'";
    return Promise.all(machines.map(async (machine) => Number(await runOn(machine, command))));
}

async function assertPassesWithOneRestartEach(lab: Lab, nodes: DesiredNodes, slow: Machine): Promise<void> {
    const before = await countStarts(nodes.controllers);
    await runOn(slow, `${writeFileCommand("/run/delay.sh", DELAY_SCRIPT)} && systemd-run sh /run/delay.sh`);
    const output = await lab.outputDuring(() => lab.up(nodes));
    assert.match(output, new RegExp(`ControllerNode ${slow.name} updating .*waiting for k0s … done after 1\\d\\d`));
    assert.deepEqual(
        await countStarts(nodes.controllers),
        before.map((count) => count + 1),
    );
}

describeOnOwnLab("an API server that starts slowly", { controllers: [c1, c2, c3] }, (lab) => {
    it("adopts the only controller", async () => {
        lab().controllers.splice(0, Infinity, c1);
        await lab().up({ controllers: [c1] });
    });

    it("applies a harmless edit to the only controller", () =>
        assertPassesWithOneRestartEach(lab(), withApiArgs([c1], { "event-ttl": "2h" }), c1));

    it("rolls back an argument with which the API server keeps exiting", async () => {
        const error = await lab().failingUp(withApiArgs([c1], { "event-ttl": "soon" }));
        assert.match(error, /kube-apiserver does not stay up[^]*old settings were restored, and k0s runs with them/);
    });

    it("applies a harmless edit to three controllers", async () => {
        const controllers = [c1, c2, c3];
        lab().controllers.push(c2, c3);
        await lab().up(withApiArgs(controllers, { "event-ttl": "2h" }));
        await assertPassesWithOneRestartEach(lab(), withApiArgs(controllers, { "event-ttl": "3h" }), c2);
    });
});
