import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    type Coverage,
    classifyCoverage,
    type ControllerStop,
    isAwsLoadBalancer,
    isClusterBeingDestroyed,
    isInRotation,
    mergeCoverage,
} from "../../../provider/decide/api-access/external-address";
import type { AddressSample } from "../../../provider/model/addresses";
import type { DeclaredNode } from "../../../provider/model/program/manifest";
import { cluster, node } from "../build";

const [OWN, LEAVING, STAYING] = [1n, 2n, 3n];
type Responses = AddressSample["responses"];

const zones = (...all: Responses[]): AddressSample[] =>
    all.map((responses, at) => ({ source: "c1", address: `10.1.0.${at}`, responses }));
const sources = (...all: Responses[]): AddressSample[] =>
    all.map((responses, at) => ({ source: `c${at}`, address: "10.1.0.0", responses }));

describe("the evidence about the external address", () => {
    const table: readonly (readonly [string, Coverage, AddressSample[], Partial<ControllerStop>?])[] = [
        ["a successor in the controller's zone", "covered", zones([OWN, STAYING], [LEAVING], [])],
        ["a successor that only one host reaches", "covered", sources([OWN], [STAYING])],
        ["round-robin DNS", "covered", zones([OWN], [STAYING]), { ownAddresses: ["10.1.0.0"] }],
        ["a successor in another zone only", "partial", zones([OWN], [STAYING])],
        ["one old controller per zone", "departing", zones([OWN], [LEAVING])],
        ["one old controller per source", "departing", sources([OWN], [LEAVING])],
        ["the last target of a cloud's balancer", "departing", zones([OWN]), { usesAllTargets: true }],
        ["another old target of a cloud's balancer", "departing", zones([LEAVING]), { usesAllTargets: true }],
        ["the active controller", "sole", zones([OWN, OWN])],
        ["another active controller", "elsewhere", zones([LEAVING])],
        ["another controller beside one that is not recognised", "unknown", zones([LEAVING, "unknown"])],
        ["TLS termination", "unknown", zones(["unknown"]), { usesAllTargets: true }],
        ["no handshake", "dead", zones([], [])],
    ];
    for (const [title, coverage, samples, more] of table)
        it(`rates ${title} as ${coverage}`, () =>
            assert.equal(classifyCoverage(samples, { stoppingId: OWN, remainingIds: [STAYING], ...more }), coverage));

    it("clears a problem only once a remaining controller responds", () => {
        for (const found of ["sole", "elsewhere", "unknown"] as const)
            assert.equal(mergeCoverage("departing", found), "departing");
        assert.equal(mergeCoverage("sole", "unknown"), "sole");
        assert.equal(mergeCoverage("partial", "dead"), "dead");
        assert.equal(mergeCoverage("departing", "covered"), "covered");
    });

    it("expects a zone's controller back after a restart, but not that of a source hash", () => {
        assert.equal(isInRotation(zones([OWN], [STAYING]), OWN), true);
        assert.equal(isInRotation(sources([OWN], [STAYING]), OWN), false);
    });

    it("recognises the names of AWS's load balancers", () => {
        const names = [
            "a-1.elb.eu-west-1.amazonaws.com",
            "a-1.us-east-1.elb.amazonaws.com",
            "A.elb.cn-north-1.amazonaws.com.cn",
        ];
        const others = ["ec2-1-2-3-4.compute-1.amazonaws.com", "a.elb.amazonaws.com.example.org", "10.1.0.1"];
        assert.deepEqual([...names, ...others].filter(isAwsLoadBalancer), names);
    });

    it("is not needed only if the program gives up a cluster without workers", () => {
        const destroy = { declaredNodes: [], inFlightNodeNames: [], removeUnreachableHosts: [] };
        const [bare, busy] = [cluster({ nodes: [node("c1")] }), cluster({ nodes: [node("w1")] })];
        const reset = { onLastController: "reset" } as const;
        assert.equal(isClusterBeingDestroyed(bare, reset, destroy), true);
        assert.equal(isClusterBeingDestroyed(busy, reset, { ...destroy, inFlightNodeNames: ["w1"] }), true);
        assert.equal(isClusterBeingDestroyed(busy, reset, destroy), false);
        assert.equal(isClusterBeingDestroyed(bare, { onLastController: "fail" }, destroy), false);
        assert.equal(
            isClusterBeingDestroyed(bare, reset, {
                ...destroy,
                declaredNodes: [{ kind: "controller" } as DeclaredNode],
            }),
            false,
        );
    });
});
