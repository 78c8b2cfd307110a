import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { membershipProtocolOf } from "../../../provider/decide/etcd/membership-protocol";
import { toMemberAddition, countVoters, toMemberRemoval } from "../../../provider/decide/plans/plan-common";
import { chooseLeaveMethod, mayAdd, mayRemove, type QuorumDecision } from "../../../provider/decide/etcd/quorum";
import { member } from "../build";

/**
 * Quorum stated another way: `up` members can commit when every two groups that could commit share a member, which is to say
 * when the rest of the cluster is smaller than they are.
 */
function canCommit(up: readonly boolean[]): boolean {
    const alive = up.filter(Boolean).length;
    return alive > up.length - alive;
}

function why(permission: QuorumDecision): string {
    return permission.ok ? "allowed" : permission.why;
}

/** Every way `n` members can be up or down. */
function worlds(n: number): boolean[][] {
    return Array.from({ length: 2 ** n }, (_, bits) =>
        Array.from({ length: n }, (_unused, i) => ((bits >> i) & 1) === 1),
    );
}

function count(up: readonly boolean[]): { voters: number; healthy: number } {
    return { voters: up.length, healthy: up.filter(Boolean).length };
}

describe("quorum", () => {
    for (const n of [1, 2, 3, 4, 5, 6, 7]) {
        it(`removes one of ${n} voters only if quorum holds before and afterwards`, () => {
            for (const up of worlds(n)) {
                up.forEach((targetHealthy, target) => {
                    const rest = up.filter((_, i) => i !== target);
                    const allowed = mayRemove({ ...count(up), targetIsVoter: true, targetHealthy, minControllers: 1 });
                    const survives = n > 1 && canCommit(up) && canCommit(rest);
                    assert.equal(allowed.ok, survives, `${up.join()} without ${target}`);
                });
            }
        });

        it(`lets k0s remove one of ${n} voters only if quorum survives its early stop`, () => {
            for (const up of worlds(n)) {
                up.forEach((targetHealthy, target) => {
                    const removal = { ...count(up), targetIsVoter: true, targetHealthy };
                    if (!mayRemove({ ...removal, minControllers: 1 }).ok) return;
                    const stopped = up.map((isUp, i) => isUp && i !== target);
                    const bySpec = targetHealthy && n > 2 && canCommit(stopped);
                    const method = chooseLeaveMethod({ ...removal, protocol: "C", hasEtcdMember: true });
                    assert.equal(method, bySpec ? "spec-leave" : "member-remove", `${up.join()} without ${target}`);
                });
            }
        });

        it(`adds to ${n} only when all of them are healthy`, () => {
            for (const up of worlds(n)) {
                const allowed = mayAdd({ ...count(up), learners: 0, unstarted: 0, maxControllers: 9 });
                assert.equal(allowed.ok, up.every(Boolean), up.join());
            }
        });
    }

    it("gives advice with each refusal", () => {
        const live = { voters: 3, healthy: 3, targetIsVoter: true, targetHealthy: true, minControllers: 1 };
        const joining = { voters: 3, healthy: 3, learners: 0, unstarted: 0, maxControllers: 7 };
        for (const [permission, advice] of [
            [
                mayRemove({ ...live, voters: 1, healthy: 1 }),
                /`onLastController: "reset"`.*\n.* add another controller first/,
            ],
            [mayRemove({ ...live, healthy: 2 }), /recover the unhealthy controllers .* remove those/],
            [
                mayRemove({ ...live, healthy: 1, targetHealthy: false }),
                /recover an unhealthy controller .*\n.*pulumi-mke backup.*\n.*pulumi-mke restore/,
            ],
            [mayRemove({ ...live, minControllers: 3 }), /lower `cluster\.minControllers`/],
            [mayRemove({ ...live, healthy: 2, minControllers: 2 }), /recover .*\nOr lower `cluster\.minControllers`/],
            [mayAdd({ ...joining, maxControllers: 3 }), /raise `cluster\.maxControllers`/],
            [mayAdd({ ...joining, healthy: 2 }), /recover the unhealthy controllers/],
            [mayAdd({ ...joining, learners: 1 }), /Wait until the member becomes a voter/],
            [mayAdd({ ...joining, unstarted: 1 }), /remove it from etcd first/],
        ] as const) {
            assert.match(permission.ok ? "allowed" : permission.advice, advice, why(permission));
        }
    });

    it("always allows the removal of a learner", () => {
        const learner = { targetIsVoter: false, targetHealthy: false, minControllers: 3 };
        assert.ok(mayRemove({ voters: 3, healthy: 1, ...learner }).ok);
    });

    it("enforces cluster.minControllers and cluster.maxControllers", () => {
        const live = { voters: 3, healthy: 3, targetIsVoter: true, targetHealthy: true };
        assert.ok(mayRemove({ ...live, minControllers: 2 }).ok);
        const below = mayRemove({ ...live, minControllers: 3 });
        assert.equal(why(below), "2 controllers would be left, fewer than cluster.minControllers (3)");
        assert.ok(!below.ok && below.isLimit);
        const short = mayRemove({ ...live, healthy: 2, minControllers: 2 });
        assert.equal(why(short), "1 healthy controller would be left, fewer than cluster.minControllers (2)");
        assert.ok(!short.ok && short.isLimit === undefined);
        const healthy = { voters: 3, healthy: 3, learners: 0, unstarted: 0 };
        assert.ok(mayAdd({ ...healthy, maxControllers: 4 }).ok);
        assert.equal(mayAdd({ ...healthy, maxControllers: 3 }).ok, false);
    });

    it("ignores cluster.minControllers for an unhealthy member, but not for one of unknown health", () => {
        const dead = { voters: 3, healthy: 2, targetIsVoter: true, targetHealthy: false, minControllers: 3 };
        assert.ok(mayRemove(dead).ok);
        const unknown = mayRemove({ ...dead, targetUnknown: true });
        assert.equal(why(unknown), "2 controllers would be left, fewer than cluster.minControllers (3)");
        assert.ok(mayRemove({ ...dead, targetUnknown: true, minControllers: 2 }).ok);
        assert.equal(mayRemove({ ...dead, healthy: 1 }).ok, false, "a quorum it needs all the same");
    });

    it("counts no learner among the voters, whatever its health", () => {
        const learner = member("c3", { learner: true });
        const members = [member("c1"), member("c2", { health: "unhealthy" }), learner];
        assert.deepEqual(countVoters({ members }), { voters: 2, healthy: 1 });
        assert.deepEqual(toMemberRemoval(learner, members, 1), {
            voters: 2,
            healthy: 1,
            targetIsVoter: false,
            targetHealthy: true,
            targetUnknown: false,
            minControllers: 1,
        });
        const { voters, healthy, learners } = toMemberAddition(members, 7);
        assert.deepEqual([voters, healthy, learners], [2, 1, 1]);
    });

    it("refuses an add while a learner or an unstarted member exists", () => {
        const healthy = { voters: 3, healthy: 3, maxControllers: 7 };
        assert.equal(mayAdd({ ...healthy, learners: 1, unstarted: 0 }).ok, false);
        assert.equal(mayAdd({ ...healthy, learners: 0, unstarted: 1 }).ok, false);
    });

    it("removes a member by ID if k0s cannot remove it", () => {
        const live = {
            voters: 3,
            healthy: 3,
            targetIsVoter: true,
            targetHealthy: true,
            protocol: "C",
            hasEtcdMember: true,
        } as const;
        assert.equal(chooseLeaveMethod(live), "spec-leave");
        assert.equal(chooseLeaveMethod({ ...live, protocol: "B" }), "spec-leave");
        assert.equal(chooseLeaveMethod({ ...live, protocol: "A" }), "member-remove");
        assert.equal(chooseLeaveMethod({ ...live, hasEtcdMember: false }), "member-remove");
        assert.equal(chooseLeaveMethod({ ...live, targetIsVoter: false }), "member-remove");
        assert.equal(chooseLeaveMethod({ ...live, voters: 2, healthy: 2, protocol: "B" }), "member-remove");
    });
});

describe("version eras", () => {
    const cases: readonly (readonly [string, string])[] = [
        ["v1.30.0+k0s.0", "A"],
        ["v1.33.13+k0s.0", "A"],
        ["v1.34.3+k0s.0", "A"],
        ["v1.34.4+k0s.0", "B"],
        ["v1.34.10+k0s.0", "B"],
        ["v1.35.4+k0s.0", "B"],
        ["v1.35.5+k0s.0", "C"],
        ["v1.36.3+k0s.2", "C"],
        ["v1.37.0+k0s.0", "C"],
        ["not a version", "C"],
    ];
    for (const [version, era] of cases) {
        it(`puts ${version} into era ${era}`, () => assert.equal(membershipProtocolOf(version), era));
    }
});
