/** Tests a single `pulumi up` that combines a replacement, an upgrade and the removal of a dead controller. */
import assert from "node:assert/strict";
import { it } from "mocha";
import { assertCluster, assertK0sVersion, eventually } from "./checks";
import { binaryIn, clusterProgram, type Layout } from "./from-blank";
import { readyNodes } from "./inspect";
import { describeOnOwnLab, k0sUnderTest } from "./lab";
import { bootMachine, c1, c2, c3, c4, c5, c6, powerOff, w1, w2, w3, w4 } from "./machines";

const OLD: Layout = { controllers: [c1, c2, c3], workers: [w1, w2], nodeLocal: true, isKeyedByPosition: true };
const NEW: Layout = { ...OLD, controllers: [c4, c5, c6], workers: [w3, w4] };

describeOnOwnLab("combined edits", { controllers: OLD.controllers, bootstrap: false, external: false }, (lab) => {
    it("moves all nodes to new machines and a newer k0s in one up, with one old controller powered off", async function () {
        const from = k0sUnderTest();
        const to = binaryIn("K0S_UPGRADE_BINARY") ?? this.skip();
        const successors = [...NEW.controllers, ...NEW.workers];
        await bootMachine(w2);
        for (const machine of [...OLD.controllers, ...OLD.workers]) await lab().placeImage(machine);
        await lab().engine.up(clusterProgram(OLD, from));

        await powerOff(c2);
        for (const machine of successors) {
            await bootMachine(machine);
            await lab().placeImage(machine);
        }
        await eventually(180, async () => assert.ok(!(await readyNodes(c1)).includes(c2.name)));
        const program = clusterProgram(NEW, to, { onUnreachable: "remove-from-cluster" });
        await lab().engine.up(program);

        await assertCluster({ ...NEW, blank: [c1, c3, w1, w2] });
        await assertK0sVersion(successors, to.version);
        assert.deepEqual(Object.keys(await lab().engine.preview(program)), ["same"]);
    });
});
