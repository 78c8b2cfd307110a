import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { textLog, silentLog } from "../../provider/basics/log";
import { toRefusedError } from "../../provider/decide/plans/refusal";
import { decideAdd } from "../../provider/decide/tasks/add";
import type { Facts, Situation } from "../../provider/decide/tasks/facts";
import { decideRemoveFromCluster } from "../../provider/decide/tasks/remove";
import { decideRepair, decideUpdate } from "../../provider/decide/tasks/update";
import type { HostFacts } from "../../provider/model/host";
import { buildFacts } from "../../provider/operations/reconcile/facts";
import { newNode, type Session } from "../../provider/operations/reconcile/session";
import { planUntilStable, type TransientStateReport } from "../../provider/operations/reconcile/plan-until-stable";
import { Run } from "../../provider/run/run";
import { completeInputs } from "../../provider/inputs/check";
import {
    address,
    blankHost,
    cluster,
    controllerHost,
    marker,
    member,
    node,
    OWNER,
    record,
    TOKEN,
    workerHost,
} from "../decide/build";
import { refused } from "../decide/situations";
import { type OperationFixtureOptions, buildOperation } from "../world/support/fake-operation";
import { useFakeClock } from "../world/support/fake-clock";

const STATE = { memberId: "f03", machineId: "machine-c3", token: TOKEN };

const session = ({ inputs = {}, ...options }: OperationFixtureOptions = {}): Session => {
    const { operation } = buildOperation({ ...options, inputs: { owner: OWNER, ...inputs } });
    const node = newNode(new Run(), operation.inputs, STATE);
    const probe = (): Promise<HostFacts> => Promise.resolve(operation.hostFacts);
    return {
        ...operation,
        ...node,
        node,
        probe,
        isOnlyController: false,
        isHelperRemoved: () => false,
        close: () => undefined,
    };
};

const situation = (change: Partial<Situation> = {}): Situation => ({
    host: controllerHost("c3"),
    cluster: cluster(),
    nodeName: "c3",
    peerAddress: address("c3"),
    ...change,
});

const facts = (of: Session, seen: Situation, more: Partial<Facts> = {}): Facts => ({
    ...buildFacts(of, seen),
    ...more,
});
const gathered = (change: Partial<Situation> = {}): Facts => facts(session(), situation(change));

describe("a host that k0sctl has locked", () => {
    useFakeClock();

    const locked = (change: Partial<Situation> = {}): Situation => {
        const { host } = situation(change);
        assert.ok(host);
        return situation({ host: { ...host, k0sctlLock: { holder: "laptop-123", ageSeconds: 7 } }, ...change });
    };

    it("is refused for an add and a removal, as a transient state that names the holder", () => {
        for (const plan of [
            decideAdd(facts(session(), locked())),
            decideRemoveFromCluster(facts(session(), locked())),
        ]) {
            const { what, topic, shouldRecheck } = refused(plan);
            assert.deepEqual([topic, shouldRecheck], ["lock-held", true]);
            assert.match(what, /laptop-123/);
        }
    });

    it("can be removed once the lock has expired", () => {
        assert.equal(decideRemoveFromCluster(facts(session(), situation())).kind, "remove");
    });
});

const TIMEOUTS = completeInputs("controller", {}).timeouts;

describe("planning on facts that may be transient", () => {
    useFakeClock();

    const patience = { inputs: { timeouts: TIMEOUTS }, log: silentLog };

    it("gathers once if the facts are stable", async () => {
        let looks = 0;
        const look = async (): Promise<Facts> => gathered({ nodeName: `look ${(looks += 1)}` });
        const { facts: seen } = await planUntilStable<TransientStateReport>(patience, look, () => ({
            shouldRecheck: false,
        }));
        assert.equal(seen.nodeName, "look 1");
    });

    it("gathers again while the facts look transient", async () => {
        let looks = 0;
        const look = async (): Promise<Facts> => gathered({ nodeName: `look ${(looks += 1)}` });
        const second = await planUntilStable<TransientStateReport>(patience, look, ({ nodeName }) => ({
            shouldRecheck: nodeName === "look 1",
        }));
        assert.equal(second.facts.nodeName, "look 2");
        assert.equal(second.plan.shouldRecheck, false);
    });

    it("waits as long as the plan asks, up to `timeouts.ready`", async () => {
        for (const [ready, told] of [
            [600, 60],
            [45, 45],
        ] as const) {
            const lines: string[] = [];
            const inputs = { timeouts: { ...TIMEOUTS, ready } };
            const plans = [{ shouldRecheck: true, recheckSeconds: 60 }];
            await planUntilStable(
                { inputs, log: textLog((line: string) => void lines.push(line)) },
                async () => gathered(),
                () => plans.pop() ?? { shouldRecheck: false },
            );
            assert.match(lines.join(), new RegExp(`retrying for up to ${told} s: `));
        }
    });
});

describe("a transient state that outlasted the wait before the lock", () => {
    useFakeClock();

    const node = { inputs: { timeouts: { ...TIMEOUTS, ready: 0.001 } }, log: silentLog };
    const seen = async (): Promise<Facts> => gathered();
    const open = { shouldRecheck: true, what: "its kubelet does not answer" };

    it("is not waited for again under the lock, unless it has changed", async () => {
        const before = await planUntilStable<TransientStateReport>(node, seen, () => open);
        assert.ok("persistentState" in before);
        for (const [what, looks] of [
            [open.what, 1],
            ["its k0s does not respond", 2],
        ] as const) {
            const plans = [{ shouldRecheck: false }, { shouldRecheck: true, what }];
            const patient = { ...node, inputs: { timeouts: TIMEOUTS } };
            await planUntilStable<TransientStateReport>(
                patient,
                seen,
                () => plans.pop() ?? open,
                before.persistentState,
            );
            assert.equal(2 - plans.length, looks, what);
        }
    });

    it("is waited for again if the operation had to wait for the lock", async () => {
        const before = { description: open.what, observedAt: performance.now() - 60_000 };
        const plans = [{ shouldRecheck: false }, open];
        await planUntilStable<TransientStateReport>(
            { ...node, inputs: { timeouts: TIMEOUTS } },
            seen,
            () => plans.pop() ?? open,
            before,
        );
        assert.equal(plans.length, 0);
    });
});

describe("the log line for a transient state", () => {
    useFakeClock();

    it("names the silent k0s, the verdict or the drift", async () => {
        const starting = { ...controllerHost("c3"), status: { state: "unresponsive", reason: "no socket" } as const };
        const learning = cluster({
            members: [member("c1"), member("c2"), member("c3", { learner: true })],
            etcdMembers: [],
        });
        for (const [decide, seen, said] of [
            [
                decideRemoveFromCluster,
                situation({ host: starting }),
                /70 s: k0s does not respond, but Node c3 is Ready/,
            ],
            [
                decideRemoveFromCluster,
                situation({ cluster: learning }),
                /30 s: .*(has no EtcdMember object|c3 .*learner)/,
            ],
            [
                decideRepair,
                situation({ host: starting }),
                /30 s: .*k0s does not respond, although k0scontroller is started/,
            ],
        ] as const) {
            const lines: string[] = [];
            const patience = {
                inputs: { timeouts: TIMEOUTS },
                log: textLog((line: string) => void lines.push(line)),
            };
            const first = decide(facts(session(), seen));
            assert.ok(first?.shouldRecheck);
            const plans = [first];
            await planUntilStable(
                patience,
                async () => facts(session(), seen),
                () => plans.pop() ?? { shouldRecheck: false },
            );
            assert.match(lines.join("\n"), /^possibly transient, retrying for up to \d+ s: /);
            assert.match(lines.join("\n"), said);
            assert.equal(lines.length, 1);
        }
    });
});

describe("deciding an add", () => {
    useFakeClock();

    it("refuses an unreachable host, with the connection error and a next step", () => {
        const silent = situation({ host: undefined, unreachableReason: "connection timed out" });
        const { what, advice = "" } = refused(decideAdd(facts(session(), silent)));
        assert.match(what, /is unreachable: connection timed out/);
        assert.match(advice, /sshd is running, then run again/);
    });

    it("names an unreachable host once", () => {
        const unreachableReason = `connecting on ${session().inputs.host}: no response`;
        const { what } = refused(decideAdd(facts(session(), situation({ host: undefined, unreachableReason }))));
        assert.equal(what, "the host is unreachable: connecting: no response");
    });

    it("refuses to exceed `cluster.maxControllers`", () => {
        const blank = situation({ host: blankHost("c3"), cluster: cluster({}, ["c1", "c2"]) });
        const plan = decideAdd(facts(session(), blank, { state: { token: TOKEN } }));
        assert.equal(plan.kind, "add");
        const limited = { ...session().inputs.cluster, maxControllers: 2 };
        const plan2 = decideAdd(facts(session({ inputs: { cluster: limited } }), blank, { state: { token: TOKEN } }));
        assert.match(refused(plan2).what + refused(plan2).evidence.join(), /maxControllers/);
    });

    it("refuses a host whose etcd serves another cluster", () => {
        const foreign = situation({ targetEtcd: { clusterId: 0xbadn, memberIds: [1n] } });
        assert.equal(refused(decideAdd(facts(session(), foreign))).topic, "second-cluster");
    });
});

describe("deciding a removal", () => {
    useFakeClock();

    it("leaves a node alone if this process has created its newer owner", () => {
        const removing = session();
        const token = "of the successor";
        removing.run.tokens.add(token);
        const host = controllerHost("c3", { marker: marker("c3", "controller", { token }) });
        assert.equal(decideRemoveFromCluster(facts(removing, situation({ host }))).kind, "leave-alone");
    });

    it("leaves a node alone if an interrupted update has stored its newer owner", () => {
        const removing = session();
        removing.run.remember({ token: "of the replacement" });
        const host = controllerHost("c3", { marker: marker("c3", "controller", { token: "of the replacement" }) });
        assert.equal(decideRemoveFromCluster(facts(removing, situation({ host }))).kind, "leave-alone");
    });

    it("refuses a node whose newer owner is unknown to this process", () => {
        const host = controllerHost("c3", { marker: marker("c3", "controller", { token: "of another process" }) });
        assert.equal(decideRemoveFromCluster(facts(session(), situation({ host }))).kind, "refuse");
    });

    it("refuses to strand workers, unless they use the external address", () => {
        const through = (server: string) => {
            const served = node("w1", { annotations: { "pulumi-mke/api-server": `https://${server}:6443` } });
            return situation({ cluster: cluster({ nodes: [...cluster().nodes, served] }) });
        };
        const external = session({ config: { spec: { api: { externalAddress: "k8s.example.com:8443" } } } });
        for (const [some, server] of [
            [session(), address("c3")],
            [external, address("c3")],
            [session(), "k8s.example.com"],
        ] as const) {
            assert.equal(refused(decideRemoveFromCluster(facts(some, through(server)))).topic, "stranded-workers");
        }
        assert.equal(decideRemoveFromCluster(facts(external, through("k8s.example.com"))).kind, "remove");
    });
});

describe("a refusal", () => {
    useFakeClock();

    const refusal = { kind: "refuse", what: "two members", evidence: ["here", "there"], shouldRecheck: false } as const;

    it("is an error with its evidence and the section of the runbook", () => {
        const error = toRefusedError({ ...refusal, topic: "ghost-member" }, "10.0.0.3");
        assert.match(
            error.message,
            /^planning the operation on 10\.0\.0\.3: two members\n {2}here\n {2}there\nNothing was changed/,
        );
        assert.equal(error.topic, "ghost-member");
    });
});

describe("a refusal after an interrupted run", () => {
    useFakeClock();

    const refusing = { ...situation(), cluster: cluster({ members: [member("c1"), member("c3")] }, ["c1", "c3"]) };
    const limited = { minControllers: 2, maxControllers: 7, controllers: [] };

    it("reports that nothing more was changed, rather than nothing", () => {
        const asked = session({ inputs: { cluster: limited } });
        const messageOf = (plan: { readonly kind: string }): string =>
            toRefusedError(refused(plan), "10.0.0.3").message;
        assert.match(
            messageOf(decideRemoveFromCluster(facts(asked, refusing))),
            /\nNothing was changed on this node\./,
        );
        for (const kind of ["remove", "reinstall"] as const) {
            const begun = { record: record(kind) };
            assert.match(
                messageOf(decideRemoveFromCluster(facts(asked, refusing, begun))),
                /\nNothing more was changed on this node\./,
            );
            const mark = controllerHost("c3", { marker: marker("c3", "controller", { operation: record(kind) }) });
            const marked = { ...refusing, host: mark };
            assert.match(
                messageOf(decideRemoveFromCluster(facts(asked, marked))),
                /\nNothing more was changed on this node\./,
            );
            const keyed = {
                ...refusing,
                host: undefined,
                hasHostKeyMismatch: true,
                unreachableReason: "another host key",
            };
            assert.match(
                messageOf(decideUpdate(facts(asked, keyed, begun))),
                /\nNothing more was changed on this node\./,
            );
        }
        const others = { record: record("remove", { owner: "organization/other/dev/x" }) };
        assert.match(
            messageOf(decideRemoveFromCluster(facts(asked, refusing, others))),
            /\nNothing was changed on this node\./,
        );
    });
});

describe("deciding a repair", () => {
    useFakeClock();

    it("returns no repair for an unreachable host", () => {
        assert.equal(decideRepair(facts(session(), situation({ host: undefined }))), undefined);
    });

    it("finds nothing to do on a healthy node", () => {
        const marked = cluster({ nodes: cluster().nodes.map((one) => ({ ...one, annotations: annotations() })) });
        assert.deepEqual(decideRepair(facts(session(), situation({ cluster: marked })))?.drift, []);
    });

    it("waits for a worker whose Node is NotReady", () => {
        const seen = { host: workerHost("w1"), nodeName: "w1", peerAddress: address("w1") };
        const nodes = [node("w1", { ready: false, annotations: annotations() })];
        const known = { state: { machineId: "machine-w1", token: TOKEN } };
        const repair = decideRepair(
            facts(session({ name: "w1" }), situation({ ...seen, cluster: cluster({ nodes }) }), known),
        );
        assert.deepEqual(
            [repair?.action, repair?.drift],
            ["wait-ready", [{ kind: "other", text: "Node w1 is NotReady" }]],
        );
    });
});

function annotations(): Record<string, string> {
    return { "pulumi-mke/owner": OWNER, "pulumi-mke/token": TOKEN };
}
