import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { mayStayForRoute } from "../../../provider/decide/api-access/api-routes";
import { findCorrectedSettings } from "../../../provider/decide/api-access/pinned-address";
import { type ClaimFacts, findClaims } from "../../../provider/decide/api-access/virtual-ip";
import type { Handover } from "../../../provider/model/drains/handover";

describe("the loss of a route to the API", () => {
    const HEALTHY = { health: "healthy" } as const;
    const REPLACED: Handover = { kind: "replacement", isServing: true, successors: [], isStillDeclared: true };
    const deleteFirst = (hasOtherAddress: boolean): Partial<Handover> => ({
        kind: "delete-first",
        pendingSuccessor: { owner: "c1", keepsVolumes: false, hasOtherAddress },
    });
    const partialDestroy = { evidence: "", leavingNames: [], isTeardown: false, otherWorkers: [] };
    const removals: readonly (readonly [string, Partial<Handover>, boolean])[] = [
        ["a replacement", {}, true],
        ["a shrink", { kind: "shrink" }, true],
        ["a delete-first replacement at another address", deleteFirst(true), true],
        ["a delete-first replacement that may keep the address", deleteFirst(false), false],
        ["a destroy", { kind: "destroy" }, false],
        ["a targeted destroy", { kind: "shrink", partialDestroy }, false],
        ["the removal of a broken node", { isServing: false }, false],
        ["the removal of an abandoned join", { kind: "shrink", isAbandoned: true }, false],
    ];
    for (const [what, handover, stops] of removals)
        it(`${stops ? "stops" : "does not stop"} ${what}`, () => {
            assert.equal(
                mayStayForRoute({ allowStrandedWorkers: false }, HEALTHY, { ...REPLACED, ...handover }),
                stops,
            );
        });

    it("stops nothing with allowStrandedWorkers", () => {
        assert.equal(mayStayForRoute({ allowStrandedWorkers: true }, HEALTHY, REPLACED), false);
    });
});

describe("the claims on a virtual IP", () => {
    const claimsIn = (facts: Partial<ClaimFacts>): string[] =>
        findClaims("10.0.0.10", { k0sAddresses: [], keepalivedFiles: [], pods: [], ...facts });
    const ofFile = (text: string): string[] => claimsIn({ keepalivedFiles: [{ path: "/api.conf", text }] });
    const ofPod = (...settings: string[]): string[] => claimsIn({ pods: [{ name: "vip", settings }] });

    it("include k0s.yaml, keepalived's files, and a pod's variables and arguments", () => {
        assert.match(claimsIn({ k0sAddresses: ["10.0.0.10"] }).join(), /controlPlaneLoadBalancing/);
        assert.deepEqual(ofFile("virtual_ipaddress {\n  10.0.0.10/24 dev eth0\n}"), ["/api.conf"]);
        for (const settings of [["vip_address=10.0.0.10"], ["--address", "10.0.0.10"]])
            assert.deepEqual(ofPod(...settings), ["pod vip"]);
    });

    it("exclude comments, longer addresses, and clients of the address", () => {
        assert.deepEqual(ofFile("# 10.0.0.10\n  10.0.0.100 ! was 10.0.0.10"), []);
        assert.deepEqual(
            ofPod("KUBERNETES_SERVICE_HOST=10.0.0.10", "--proxy-server-host=10.0.0.10", "https://10.0.0.10:6443"),
            [],
        );
    });
});

describe("the settings that an edit corrects", () => {
    it("are those that no longer contain a departing controller's address", () => {
        const before = { fixed: "10.0.0.1", moved: "10.0.0.1", other: "a" };
        const after = { fixed: "10.0.0.9", moved: "10.0.0.2", other: "b" };
        assert.deepEqual(findCorrectedSettings(["10.0.0.1", "10.0.0.2"], before, after), ["fixed"]);
    });
});
