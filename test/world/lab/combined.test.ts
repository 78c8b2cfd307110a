/** Tests a single `pulumi up` that combines a replacement, an upgrade and the removal of a dead controller. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, assertK0sVersion, eventually } from "./checks";
import { clusterProgram, type Layout } from "./from-blank";
import { readyNodes } from "./inspect";
import { describeOnBlankLab, k0sUnderTest, k0sUpgradeOrSkip } from "./lab";
import { bootMachine, c1, c2, c3, c4, c5, c6, powerOff, w1, w2, w3, w4 } from "./machines";

const OLD: Layout = { controllers: [c1, c2, c3], workers: [w1, w2], nodeLocal: true, isKeyedByPosition: true };
const NEW: Layout = { ...OLD, controllers: [c4, c5, c6], workers: [w3, w4] };

describeOnBlankLab("combined edits", OLD.controllers, (lab) => {
    it("moves all nodes to new machines and a newer k0s in one up, with one old controller powered off", async function () {
        const oldK0s = k0sUnderTest();
        const newK0s = k0sUpgradeOrSkip(this);
        const successors = [...NEW.controllers, ...NEW.workers];
        await bootMachine(w2);
        await lab().placeImage(...OLD.controllers, ...OLD.workers);
        await lab().engine.up(clusterProgram(OLD, oldK0s));

        await powerOff(c2);
        for (const machine of successors) {
            await bootMachine(machine);
            await lab().placeImage(machine);
        }
        await eventually(180, async () => assert.ok(!(await readyNodes(c1)).includes(c2.name)));
        const program = clusterProgram(NEW, newK0s, { onUnreachable: "remove-from-cluster" });
        await lab().engine.up(program);

        await assertCluster({ ...NEW, blank: [c1, c3, w1, w2] });
        await assertK0sVersion(successors, newK0s.version);
        assert.deepEqual(Object.keys(await lab().engine.preview(program)), ["same"]);
    });
});
