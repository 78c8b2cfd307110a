import assert from "node:assert/strict";
import { after, before, describe, it } from "mocha";
import { ConnectionError } from "../../provider/basics/errors";
import type { Situation } from "../../provider/decide/tasks/facts";
import type { HostFacts } from "../../provider/model/host";
import { gatherSharedFacts } from "../../provider/operations/reconcile/facts";
import { newNode, openSession } from "../../provider/operations/reconcile/session";
import { Run } from "../../provider/run/run";
import { inputsFromOutputs, type NodeOutputs } from "../../provider/state/outputs";
import type { NodeKind } from "../../provider/model/inputs";
import { MatrixWorld } from "../scenes/matrix/world";
import { newRun } from "../world/support/provider";

const BRIDGE = "172.17.0.1";
const off = new ConnectionError({ stage: "connecting", host: "node.example", what: "no connection to port 22" });

for (const kind of ["worker", "controller"] as const satisfies readonly NodeKind[]) {
    describe(`gathering the address of a ${kind}`, () => {
        let world: MatrixWorld;
        let own: string;
        let outs: NodeOutputs;

        before(async () => {
            newRun();
            world = await MatrixWorld.make(kind, 20);
            await world.adopt();
            own = world.target.address;
            outs = world.state?.outs as unknown as NodeOutputs;
        });

        after(async () => {
            await world.close();
        });

        /** Of a machine that the program names by DNS, with a bridge whose address comes first. */
        async function addressOf(change: Partial<NodeOutputs>, answers: boolean): Promise<string> {
            const { peerAddress } = await seen(change, (facts) => {
                if (!answers) throw off;
                return { ...facts, address: "node.example", addresses: [BRIDGE, own] };
            });
            return peerAddress;
        }

        /** `told`: what the host tells of itself, made of what there is. */
        async function seen(change: Partial<NodeOutputs>, told: (facts: HostFacts) => HostFacts): Promise<Situation> {
            const state = { ...outs, ...change };
            const session = await openSession(newNode(new Run(), inputsFromOutputs(state), state), "change");
            const probe: typeof session.probe = async (deadline) => told(await session.probe(deadline));
            try {
                const situation = await gatherSharedFacts({ ...session, probe });
                assert.ok(!("retryReason" in situation));
                return situation;
            } finally {
                session.close();
            }
        }

        it(
            kind === "worker"
                ? "is its Node's, whatever an earlier look took it for"
                : "is the one that etcd knows it by, whatever state has",
            async () => {
                assert.equal(await addressOf({ peerAddress: BRIDGE }, true), own);
            },
        );

        if (kind === "controller") {
            it("keeps the stored address after a reset, although `host` is another address of the machine", async () => {
                const { peerAddress } = await seen({}, (facts) => {
                    const { etcdIds: _, ...data } = facts.data;
                    const reset = { ...data, etcdDatabase: false, etcdMember: false };
                    return { ...facts, address: BRIDGE, addresses: [BRIDGE, own], data: reset };
                });
                assert.equal(peerAddress, own);
            });

            it("asks the host's etcd which cluster it serves, unless k0s is stopped", async () => {
                for (const [activeState, isAsked] of [
                    ["active", true],
                    ["activating", true],
                    ["inactive", false],
                ] as const) {
                    const { targetEtcd } = await seen({}, (facts) => {
                        const { controller } = facts.units;
                        assert.ok(controller !== undefined);
                        return { ...facts, units: { ...facts.units, controller: { ...controller, activeState } } };
                    });
                    // Whether it answers in time is another matter.
                    assert.equal(targetEtcd !== undefined, isAsked, activeState);
                }
            });
        }

        it("uses the program's first address if the host is unreachable and the state has none", async () => {
            const named = { privateAddress: `${own},fd00::1`, peerAddress: undefined } as unknown as NodeOutputs;
            assert.equal(await addressOf(named, false), own);
        });
    });
}
