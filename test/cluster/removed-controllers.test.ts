import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    type JoiningController,
    REMOVED_ANNOTATION,
    parseRemovedControllers,
    wasRemoved,
    annotationAfterJoin,
    annotationAfterRemoval,
} from "../../provider/cluster/removed-controllers";
import { BRIDGE } from "../decide/build";

const C2 = { addresses: ["c2.example.org", "10.0.0.2"], memberId: "b2", etcdClusterId: "abc" };
const C3 = { addresses: ["10.0.0.3"], memberId: "c3", etcdClusterId: "abc" };

const ALONE = { etcdClusterId: 0xabcn, members: [{ id: 0xa1n }] };
const joining = (
    identifyingAddresses: readonly string[],
    more: readonly string[] = [],
    machineId = "m9",
): JoiningController => ({
    ...{ identifyingAddresses, addresses: [...identifyingAddresses, ...more], machineId },
});
const noted = (...list: readonly object[]): Record<string, string> => ({ [REMOVED_ANNOTATION]: JSON.stringify(list) });

describe("the record of removed controllers", () => {
    it("matches any address in any notation, but only in the same etcd cluster", () => {
        const list = parseRemovedControllers(noted(C2, { ...C3, addresses: ["fd00::3"] }));
        assert.equal(wasRemoved(list, "10.0.0.2", ALONE), true);
        assert.equal(wasRemoved(list, "C2.example.org.", ALONE), true);
        assert.equal(wasRemoved(list, "[FD00:0::3]", ALONE), true);
        assert.equal(wasRemoved(list, "10.0.0.2", { ...ALONE, etcdClusterId: 0xdefn }), false, "restored since");
        assert.equal(wasRemoved(list, "10.0.0.4", ALONE), false);
    });

    it("does not match a controller that is still an etcd member", () => {
        const list = parseRemovedControllers(noted(C2));
        assert.equal(wasRemoved(list, "10.0.0.2", { ...ALONE, members: [{ id: 0xb2n }] }), false);
    });

    it("is empty if the annotation is missing or malformed", () => {
        for (const text of ["no JSON", "{}", "[null, 1, {}]"]) {
            assert.deepEqual(parseRemovedControllers({ [REMOVED_ANNOTATION]: text }), []);
        }
        assert.deepEqual(parseRemovedControllers({}), []);
    });

    it("keeps another member's entry if the machines share addresses", () => {
        const c2 = { ...C2, addresses: [...C2.addresses, BRIDGE], machineId: "m2" };
        const c3 = { ...C3, addresses: [...C3.addresses, BRIDGE], machineId: "m3" };
        assert.deepEqual(JSON.parse(annotationAfterRemoval(noted(c2), c3)), [c2, c3]);
        const before = { ...C2, etcdClusterId: "before a restore" };
        assert.deepEqual(JSON.parse(annotationAfterRemoval(noted(before), C2)), [before, C2]);
    });

    it("merges entries for the same member, whose machine may be unreachable the second time", () => {
        const first = { ...C2, machineId: "m2" };
        const again = { ...C2, addresses: ["10.0.0.2"] };
        assert.deepEqual(JSON.parse(annotationAfterRemoval(noted(first, C3), again)), [
            C3,
            { ...first, addresses: ["10.0.0.2", "c2.example.org"] },
        ]);
    });

    it("keeps the latest removal per address, up to a limit", () => {
        const again = { ...C2, memberId: "b9" };
        assert.deepEqual(JSON.parse(annotationAfterRemoval(noted(C2, C3), again)), [C3, again]);
        const many = Array.from({ length: 20 }, (_, at) => ({ ...C3, addresses: [`10.0.1.${at}`] }));
        assert.deepEqual(JSON.parse(annotationAfterRemoval(noted(...many), C2)), [...many.slice(-15), C2]);
    });

    it("drops an entry when a controller joins with its address or machine ID", () => {
        assert.equal(annotationAfterJoin(noted(C2, C3), joining(["10.0.0.2"])), JSON.stringify([C3]));
        assert.equal(annotationAfterJoin(noted(C2), joining(["c2.example.org", "10.0.0.9"])), null);
        assert.equal(
            annotationAfterJoin(noted({ ...C2, machineId: "m2" }, C3), joining(["10.0.0.9"], [], "m2")),
            JSON.stringify([C3]),
        );
        assert.equal(annotationAfterJoin(noted(C2), joining(["10.0.0.4"])), undefined);
        assert.equal(annotationAfterJoin(noted({ ...C2, machineId: "" }), joining(["10.0.0.4"], [], "")), undefined);
    });

    it("removes only the joiner's addresses from other entries", () => {
        const shared = { ...C2, addresses: [...C2.addresses, BRIDGE], machineId: "m2" };
        const left = annotationAfterJoin(noted(shared), joining(["10.0.0.4"], [BRIDGE]));
        assert.equal(left, JSON.stringify([{ ...shared, addresses: C2.addresses }]));
        assert.equal(annotationAfterJoin(noted({ ...C2, addresses: [BRIDGE] }), joining(["10.0.0.4"], [BRIDGE])), null);
    });
});
