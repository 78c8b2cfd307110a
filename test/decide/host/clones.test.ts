import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { refuseDuplicateMachineId } from "../../../provider/decide/host/collisions";
import { InFlightOperations } from "../../../provider/run/in-flight";
import { blankHost, node } from "../build";
import { twoControllers } from "../situations";

const DOCKER0 = "172.17.0.1";

describe("cloned machines that share the address of docker0", () => {
    const original = { machineId: "image", address: "a.example", addresses: ["10.0.9.1", DOCKER0] };
    const clone = blankHost("w2", { machineId: "image", address: "b.example", addresses: ["10.0.9.2", DOCKER0] });

    it("are detected if the original is the helper controller", () => {
        const helperController = { ...twoControllers.helperController, ...original };
        assert.equal(refuseDuplicateMachineId(clone, { ...twoControllers, helperController })?.topic, "other-machine");
    });

    it("are detected if the original's Node reports that address", () => {
        const helperController = { ...twoControllers.helperController, addresses: [DOCKER0] };
        const cluster = { ...twoControllers, helperController, nodes: [node("w1", original)] };
        assert.equal(refuseDuplicateMachineId(clone, cluster)?.topic, "other-machine");
        assert.equal(refuseDuplicateMachineId(blankHost("w1", original), cluster), undefined);
    });

    it("are detected if both join in the same run", () => {
        const inFlight = new InFlightOperations();
        inFlight.claimMachine(blankHost("w1", original));
        assert.equal(inFlight.findCloneAddress(clone), "a.example");
    });

    it("are not confused with one machine that has a second name and has gained a bridge", () => {
        const inFlight = new InFlightOperations();
        inFlight.claimMachine(blankHost("w1", original));
        assert.equal(
            inFlight.findCloneAddress({ ...clone, addresses: [...original.addresses, "10.244.0.1"] }),
            undefined,
        );
    });
});
