import assert from "node:assert/strict";
import type * as pulumi from "@pulumi/pulumi";
import { afterEach, beforeEach, describe, it } from "mocha";
import { RefusedError } from "../../provider/basics/errors";
import { logInto } from "../../provider/basics/log";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { MANIFEST_INPUT } from "../../provider/model/program/manifest";
import { createNodeProvider } from "../../provider/node-provider";
import { Run } from "../../provider/run/run";
import {
    MkeControllerNode,
    MkeControlPlane,
    type MkeControlPlaneArgs,
    MkeWorkerPool,
    type MkeWorkerPoolArgs,
} from "../../sdk";
import { setEnvironment } from "../world/support/environment";
import { resolveOutput, startMocks } from "../world/support/mocks";
import { storedOutputs } from "../world/support/node-builders";

const C = ["10.0.1.1", "10.0.1.2", "10.0.1.3"];
const W = ["10.0.2.1", "10.0.2.2"];
const NEXT = { version: "v1.36.4+k0s.0" };

type Declare = () => readonly pulumi.Resource[];
type State = Map<string, { inputs: RawObject; outs: RawObject }>;

const program =
    (plane: Partial<MkeControlPlaneArgs> = {}, pool: Partial<MkeWorkerPoolArgs> | null = {}, poolName = "w"): Declare =>
    () => {
        const { nodes } = new MkeControlPlane("c", { hosts: C, triggers: [1], ...plane });
        const workers =
            pool && new MkeWorkerPool(poolName, { cluster: { controllers: C }, hosts: W, triggers: [1], ...pool });
        return [...Object.values(nodes), ...Object.values(workers?.nodes ?? {})];
    };

async function registrations(declare: Declare) {
    const registered = startMocks(true);
    await Promise.all(declare().map(({ urn }) => resolveOutput(urn)));
    return registered
        .filter(({ type }) => type.endsWith("Node"))
        .map(
            ({ type, name, inputs }) =>
                ({ name, inputs, kind: type.endsWith("WorkerNode") ? "worker" : "controller" }) as const,
        );
}

/** The state after an `up` of this program. */
async function stateOf(declare: Declare, found = {}): Promise<State> {
    const run = new Run();
    const state: State = new Map();
    for (const { name, kind, inputs: given } of await registrations(declare)) {
        const { inputs } = await createNodeProvider(kind, run).check({}, given);
        const host = String(inputs["host"]);
        const { [MANIFEST_INPUT]: _, ...echoed } = inputs;
        const own = { token: name, nodeName: host, peerAddress: host, machineId: host };
        state.set(name, { inputs, outs: storedOutputs(echoed, { ...own, ...found }) });
    }
    return state;
}

/** Calls `check` and `diff` as the engine does in a preview, and returns the log. */
async function preview(state: State, declare: Declare, run = new Run(), more: RawObject = {}): Promise<string> {
    let said = "";
    logInto({ write: (line) => (said += line) });
    for (const { name, kind, inputs: given } of await registrations(declare)) {
        const provider = createNodeProvider(kind, run);
        const old = state.get(name);
        const { inputs, failures } = await provider.check(old?.inputs ?? {}, { ...given, ...more });
        assert.deepEqual(failures, []);
        if (old !== undefined) await provider.diff(name, old.outs, inputs);
    }
    return said;
}

const edit = async (before: Declare, after: Declare, found = {}) => preview(await stateOf(before, found), after);
const refusal = (pattern: RegExp) => (error: unknown) => error instanceof RefusedError && pattern.test(error.message);

describe("the offline preview", () => {
    let restoreEnvironment: () => void;

    beforeEach(() => void (restoreEnvironment = setEnvironment({ PULUMI_MKE_PREVIEW: "offline" })));
    afterEach(() => {
        restoreEnvironment();
        logInto(undefined);
    });

    it("prints nothing for an unchanged program, also on state without a manifest", async () => {
        const state = await stateOf(program());
        assert.equal(await preview(state, program()), "");
        for (const { inputs } of state.values()) Reflect.deleteProperty(inputs, MANIFEST_INPUT);
        assert.equal(await preview(state, program()), "");
        assert.match(
            await preview(state, program({ hosts: C.slice(0, 1) })),
            /c: no longer listed: 10\.0\.1\.2, 10\.0\.1\.3 will/,
        );
        assert.match(await preview(state, program({}, { hosts: [] })), /w: warning: the pool has no hosts/);
    });

    it("warns before a restart if only two controllers remain", async () => {
        const [two, setting] = [{ hosts: C.slice(0, 2) }, { installFlags: ["--debug"] }];
        const warning = /warning: with two controllers, etcd has no quorum/;
        assert.match(await edit(program(), program({ ...two, ...setting })), warning);
        assert.doesNotMatch(await edit(program(), program(two)), warning);
        assert.doesNotMatch(await edit(program(), program(setting)), warning);
    });

    for (const [pool, effect] of [
        [{ timeouts: { lock: 5 } }, "only stored; the node is not changed"],
        [{ labels: { zone: "a" } }, "the Node is patched; k0s keeps running"],
        [{ installFlags: ["--debug"] }, "k0s restarts without a drain, unless it already has these settings"],
        [
            { k0s: NEXT, upgrade: "in-place" },
            "restarted without a drain and upgraded from v1.36.3+k0s.2 to v1.36.4+k0s.0 (drained only if containerd's minor version changes or is unknown)",
        ],
        [
            { k0s: NEXT, upgrade: "in-place", drain: { enabled: true } },
            "drained and upgraded from v1.36.3+k0s.2 to v1.36.4+k0s.0",
        ],
        [
            { k0s: NEXT, upgrade: "in-place", drain: { enabled: false } },
            "restarted without a drain and upgraded from v1.36.3+k0s.2 to v1.36.4+k0s.0",
        ],
        [
            { maintenance: { id: "a", commands: ["true"], reboot: "always" } },
            "maintenance, unless the host has completed this ID: drained if another Node can take its pods, runs 1 command, REBOOTED; the commands may upgrade a packaged k0s",
        ],
        [{ dataDir: "/srv/k0s" }, "10.0.2.1 is drained, removed and ERASED; then it joins again"],
        [{ hosts: { "10.0.2.1": "10.0.2.9" } }, "10.0.2.9 joins first; then 10.0.2.1 is drained, removed and ERASED"],
    ] as const) {
        it(`states the effect of ${JSON.stringify(pool)}`, async () => {
            const said = await edit(program(), program({}, pool));
            assert.equal(/^w-10\.0\.2\.1: will be .*\. Effect: (.*)$/m.exec(said)?.[1], effect);
            assert.doesNotMatch(said, /warning/);
        });
    }

    it("warns that a new k0s.version upgrades nothing after an opt-out, unless the node runs it already", async () => {
        assert.match(
            await edit(program(), program({}, { k0s: NEXT, upgrade: "never" })),
            /warning: k0s\.version is now v1\.36\.4.*stays on v1\.36\.3/,
        );
        assert.doesNotMatch(await edit(program(), program({}, { k0s: NEXT }), { k0sVersion: NEXT.version }), /warning/);
    });

    it("names each departing host once, and warns only if a whole pool goes", async () => {
        assert.equal(
            await edit(program(), program({}, { hosts: W.slice(1) })),
            `w: no longer listed: 10.0.2.1 will be drained, removed and ERASED\n`,
        );
        const whole = `w: warning: the whole pool (2 workers) goes: 10.0.2.1, 10.0.2.2 will be drained, removed and ERASED\n`;
        assert.equal(await edit(program(), program({}, { hosts: [] })), whole);
        assert.equal(await edit(program(), program({}, null)), whole);
        assert.doesNotMatch(await edit(program(), program({}, { hosts: ["10.0.2.9"] })), /warning/);
    });

    it("stores the manifest with the controllers and eight workers, which suffices for a large pool", async () => {
        const hosts = Array.from({ length: 20 }, (_, index) => `10.0.2.${index + 1}`);
        const state = await stateOf(program({}, { hosts }));
        assert.equal([...state.values()].filter(({ inputs }) => MANIFEST_INPUT in inputs).length, 3 + 8);
        const said = await preview(state, program({}, { hosts: hosts.slice(10) }));
        assert.match(
            said,
            /^w: no longer listed: 10\.0\.2\.1, .*, 10\.0\.2\.10 will be drained, removed and ERASED\n$/,
        );
    });

    it("reports no departure for a renamed pool, and warns only if no alias links it to the state", async () => {
        const state = await stateOf(program());
        assert.match(
            await preview(state, program({}, {}, "x")),
            /^(x-\S+: warning: \S+ was last declared as "w-.*\nAdd an alias.*\nOr move.*\n){2}$/,
        );
        for (const host of W) state.set(`x-${host}`, state.get(`w-${host}`) ?? assert.fail());
        assert.doesNotMatch(await preview(state, program({}, {}, "x")), /warning|ERASED/);
    });

    it("states the change in voters, for a component and for separate controllers", async () => {
        assert.match(
            await edit(program({ hosts: C.slice(0, 1) }), program()),
            /^c: 1 → 3 controllers; etcd's fault tolerance 0 → 1$/m,
        );
        const separate = (hosts: string[]) => () =>
            hosts.map((host) => new MkeControllerNode(host, { host, cluster: { controllers: hosts } }));
        assert.match(
            await edit(separate(C), separate(C.slice(0, 2))),
            /10\.0\.1\.3 will be .*ERASED\n.*3 → 2 controllers/,
        );
    });

    it("does not count the successors of controllers that are deleted first", async () => {
        const separate = (hosts: string[]) => () =>
            hosts.map(
                (host, index) =>
                    new MkeControllerNode(
                        `c${index}`,
                        { host, cluster: { controllers: hosts } },
                        { deleteBeforeReplace: true },
                    ),
            );
        const next = ["10.0.1.4", "10.0.1.5", "10.0.1.6"];
        for (const hosts of [[...C.slice(0, 2), ...next.slice(2)], next])
            assert.match(
                await edit(separate(C), separate(hosts)),
                /10\.0\.1\.6 joins \(3 → 2 → 3 controllers; meanwhile etcd tolerates 0 failures\)/,
            );
        await assert.rejects(
            edit(separate(C.slice(0, 1)), separate(next.slice(0, 1))),
            refusal(/erases the only controller/),
        );
    });

    const lone = { hosts: C.slice(0, 1), onDestroy: "reset" } as const;
    const minThree = { onDestroy: "reset", cluster: { minControllers: 3 } } as const;
    for (const [title, before, after, expected] of [
        ["a new role on all controllers", {}, { role: "controller" }, /Set `strategy: "in-place"`/],
        ["new triggers on all controllers", {}, { triggers: [2] }, /2 controllers would be left/],
        ["a new name for a lone controller", lone, { ...lone, nodeName: "main" }, /erases the only controller/],
        [
            "two hosts fewer than an explicit minimum",
            minThree,
            { ...minThree, hosts: C.slice(0, 1) },
            /shrinks from 3 to 1/,
        ],
        [
            "a reinstall below an explicit minimum",
            minThree,
            { ...minThree, dataDir: "/srv/k0s" },
            /minControllers \(3\)/,
        ],
        [
            "a reinstall that may only adopt",
            {},
            { strategy: "in-place", adopt: "required", triggers: [2] },
            /adopt is "required"/,
        ],
        [
            "another cluster.id",
            {},
            { cluster: { id: "00000000-0000-4000-8000-000000000000" } },
            /an update cannot move it/,
        ],
    ] as const) {
        it(`refuses ${title}`, () => assert.rejects(edit(program(before), program(after)), refusal(expected)));
    }

    const oneNewMachine = {
        hosts: Object.fromEntries(C.map((host, index) => [host, { triggers: index === 1 ? [2] : [1] }])),
    };
    for (const [title, before, after] of [
        ["a new role in place", {}, { role: "controller", strategy: "in-place" }],
        ["new triggers on one controller, whose machine may be dead", {}, oneNewMachine],
        ["one host fewer than an explicit minimum, which may be dead", minThree, { ...minThree, hosts: C.slice(0, 2) }],
        [
            "a reinstall of one host if others are listed",
            { ...lone, cluster: { controllers: C } },
            { ...lone, cluster: { controllers: C }, triggers: [2] },
        ],
    ] as const) {
        it(`passes ${title}`, async () => assert.match(await edit(program(before), program(after)), /ERASED/));
    }

    it("passes a lone controller whose triggers are not known yet, but not one whose machine is deleted first", async () => {
        const state = await stateOf(program(lone, null));
        const unknown = { triggers: UNKNOWN };
        assert.match(await preview(state, program(lone, null), new Run(), unknown), /Effect: if the value changes/);

        const run = new Run();
        const [{ inputs, outs } = assert.fail()] = state.values();
        await createNodeProvider("controller", run).diff("id", outs, { ...inputs, ...unknown });
        await assert.rejects(
            preview(new Map(), program(lone, null), run, unknown),
            refusal(/erases the only controller/),
        );
    });

    it("refuses more workers ahead of their machines than maxUnavailable, unless they take turns or are down", async () => {
        const play = async (maxUnavailable: number, takesTurns: boolean, found = {}): Promise<void> => {
            const declare = program({}, { maxUnavailable });
            const state = await stateOf(declare, found);
            const provider = createNodeProvider("worker", new Run());
            const workers = (await registrations(declare)).filter(({ kind }) => kind === "worker");
            for (const turn of takesTurns ? workers.map((one) => [one]) : [workers]) {
                for (const { inputs, outs } of turn.flatMap(({ name }) => state.get(name) ?? []))
                    await provider.diff("id", outs, { ...inputs, triggers: UNKNOWN });
                for (const { inputs } of turn) await provider.check({}, inputs);
            }
        };
        await assert.rejects(play(1, false), refusal(/maxUnavailable requires 1/));
        await play(1, true);
        await play(2, false);
        await play(1, false, { status: "unreachable" });
    });

    it("announces nothing if the engine only asks whether a dependency's replacement cascades", async () => {
        const { inputs, outs } = (await stateOf(program())).get("w-10.0.2.1") ?? assert.fail();
        let said = "";
        logInto({ write: (line) => (said += line) });
        const { changes } = await createNodeProvider("worker", new Run()).diff("id", outs, {
            ...inputs,
            cluster: UNKNOWN,
        });
        assert.deepEqual([changes, said], [true, ""]);
    });

    it("states no effect and refuses nothing at the end of a refresh", async () => {
        const [{ inputs, outs } = assert.fail()] = (await stateOf(program(lone, null))).values();
        let said = "";
        logInto({ write: (line) => (said += line) });
        const provider = createNodeProvider("controller", new Run());
        const { changes } = await provider.diff("id", outs, { ...inputs, role: "controller" });
        assert.deepEqual([said, changes], ["", false]);
    });
});
