import assert from "node:assert/strict";
import { textLog, type Log } from "../../provider/basics/log";
import { silentLog } from "../../provider/basics/log";
import { changedInputs, diff, computeDiff, isStateOnlyChange } from "../../provider/state/diff";
import { NODE_FIELDS } from "../../provider/inputs/schema";
import { otherDrift } from "../../provider/model/drift";
import { type RawObject, isObject, UNKNOWN } from "../../provider/model/raw-object";
import type { ObservedOutputs } from "../../provider/state/outputs";
import { readPage } from "../docs/blocks";
import { checkedInputs, storedOutputs } from "../world/support/node-builders";
import { newSshKey } from "../world/support/ssh-key";

const NOTHING = { changes: false, replaces: [], deleteBeforeReplace: false };
const UPDATE = { changes: true, replaces: [], deleteBeforeReplace: false };
const TRIGGERED = { triggers: [0] };

function compare(before: RawObject, after: RawObject, found: Partial<ObservedOutputs> = {}): ReturnType<typeof diff> {
    const kind = "pool" in after ? "worker" : "controller";
    return diff(storedOutputs(checkedInputs(before, kind), found), checkedInputs(after, kind), silentLog);
}

const EFFECTS = Object.fromEntries(Object.entries(NODE_FIELDS.controller).map(([name, { effect }]) => [name, effect]));

/** A checked value for every input, unlike the default, and alike only where it is the same input. */
const OTHER: Readonly<Record<string, RawObject>> = {
    host: { host: "10.0.0.99" },
    connection: { connection: { user: "admin", port: 2222 } },
    cluster: { cluster: { controllers: [{ host: "10.0.0.13" }, { host: "10.0.0.14" }], maxControllers: 5 } },
    role: { role: "controller" },
    nodeName: { nodeName: "other" },
    privateAddress: { privateAddress: "192.168.0.1" },
    k0s: { k0s: { version: "v1.37.0+k0s.0", downloadUrl: "https://a/k0s" } },
    dataDir: { dataDir: "/srv/k0s" },
    kubeletRootDir: { kubeletRootDir: "/srv/kubelet" },
    installFlags: { installFlags: ["--no-taints"] },
    environment: { environment: { HTTP_PROXY: "http://proxy" } },
    files: { files: { "/etc/app": { content: "a" } } },
    labels: { labels: { zone: "a" } },
    annotations: { annotations: { team: "a" } },
    taints: { taints: ["a:NoSchedule"] },
    startupTaints: { startupTaints: ["b:NoSchedule"] },
    upgrade: { upgrade: "never" },
    waitFor: { waitFor: "registered" },
    preview: { preview: "offline" },
    k0sConfig: { k0sConfig: { spec: { network: { provider: "calico" } } } },
    drain: { drain: { timeout: 1 } },
    hooks: { hooks: { beforeAdd: ["true"] } },
    pool: { pool: { name: "web" } },
    timeouts: { timeouts: { ready: 1 } },
    preflight: { preflight: { minCpus: false } },
    onUnreachable: { onUnreachable: "remove-from-cluster" },
    onLastController: { onLastController: "reset" },
    backup: { backup: { skip: true } },
    lock: { lock: { adoptStale: true } },
    mke: { mke: { redistributeWorkloads: false } },
    registry: { registry: { username: "reader", password: "planted" } },
    adopt: { adopt: "takeOver" },
    allowStrandedWorkers: { allowStrandedWorkers: true },
    triggers: { triggers: ["2"] },
    restartTriggers: { restartTriggers: ["2027"] },
    maintenance: { maintenance: { id: "2027", reboot: "always" } },
    owner: { owner: "organization/mke/test/renamed" },
};

describe("diff", () => {
    it("is tested with every input, whose effect is the same for both kinds of node", () => {
        assert.deepEqual(Object.keys(OTHER).sort(), Object.keys(EFFECTS).sort());
        for (const [name, { effect }] of Object.entries(NODE_FIELDS.worker)) assert.equal(effect, EFFECTS[name], name);
    });

    it("takes inputs of an earlier version for what they mean today, as at the end of a refresh", () => {
        const { backup: _, lock: __, ...older } = checkedInputs({});
        assert.deepEqual(diff(storedOutputs(checkedInputs({})), older, silentLog), NOTHING);
    });

    it("takes an earlier default for today's, and a program that names it by its word", () => {
        assert.deepEqual(compare({ timeouts: { api: 180 } }, {}), NOTHING);
        assert.deepEqual(compare({ timeouts: { api: 180 } }, { timeouts: { api: 180 } }), NOTHING);
        assert.deepEqual(compare({ timeouts: { api: 180 } }, { timeouts: { api: 200 } }), UPDATE);
        assert.deepEqual(compare({ timeouts: { api: 200 } }, {}), UPDATE);
    });

    it("goes by what is in a file, not by where the machine that runs Pulumi has it", () => {
        const from = (source: string, sha256: string): RawObject => ({ files: { "/etc/app": { source, sha256 } } });
        const [one, other] = ["a".repeat(64), "b".repeat(64)] as const;
        assert.deepEqual(compare(from("/home/a/app", one), from("/builds/app", one)), NOTHING);
        assert.deepEqual(compare(from("/home/a/app", one), from("/home/a/app", other)), UPDATE);
    });

    it("takes an owner of 0.1.0 for today's, and one of today for another where the node was moved into a component", () => {
        const [top, inPool] = ["organization/mke/test/n", "organization/mke/test/acme:index:Pool::n"] as const;
        assert.deepEqual(compare({ owner: top }, { owner: inPool }), NOTHING);
        assert.deepEqual(compare({ owner: top }, { owner: inPool }, { origin: "joined" }), UPDATE);
        assert.deepEqual(compare({ owner: inPool }, { owner: top }), UPDATE);
        assert.deepEqual(compare({ owner: top }, { owner: `${inPool}2` }), UPDATE);
    });

    it("finds nothing when nothing changed", () => {
        assert.deepEqual(compare({}, {}), NOTHING);
        for (const other of Object.values(OTHER)) {
            // A node that was made with an explicit name is called so.
            const found = "nodeName" in other ? { nodeName: "other" } : {};
            assert.deepEqual(compare(other, other, found), NOTHING);
        }
    });

    for (const [name, effect] of Object.entries(EFFECTS)) {
        it(`answers ${effect} when ${name} changes`, () => {
            const result = compare(TRIGGERED, { ...TRIGGERED, ...OTHER[name] });
            assert.deepEqual(result.replaces, effect === "replace" ? [name] : []);
            assert.equal(result.changes, true);
        });

        it(`answers the same for ${name} while its value is not known`, () => {
            const result = diff(
                storedOutputs(checkedInputs(TRIGGERED)),
                { ...checkedInputs(TRIGGERED), [name]: UNKNOWN },
                silentLog,
            );
            assert.deepEqual(result.replaces, effect === "replace" ? [name] : []);
            assert.equal(result.changes, true);
        });
    }

    it("only updates a node that gets its first triggers, or loses them", () => {
        for (const triggers of [[1], [UNKNOWN], UNKNOWN])
            assert.deepEqual(diff(storedOutputs(), { ...checkedInputs(), triggers }, silentLog), UPDATE);
        assert.deepEqual(compare(TRIGGERED, {}), UPDATE);
    });

    it("treats a value that is unknown deep inside as a change of its input", () => {
        const triggers = diff(
            storedOutputs(checkedInputs(TRIGGERED)),
            { ...checkedInputs(), triggers: [{ id: UNKNOWN }] },
            silentLog,
        );
        assert.deepEqual(triggers.replaces, ["triggers"]);
        const connection = { ...(checkedInputs()["connection"] as RawObject), privateKey: UNKNOWN };
        assert.deepEqual(diff(storedOutputs(), { ...checkedInputs(), connection }, silentLog), UPDATE);
    });

    it("never replaces for a property that nobody thought of", () => {
        assert.deepEqual(diff(storedOutputs(), { ...checkedInputs(), invented: "x" }, silentLog), UPDATE);
    });

    it("does not mind the text of the stub, or outputs of another version", () => {
        const olds = { ...storedOutputs(), __provider: "old text", leftover: 1 };
        assert.deepEqual(diff(olds, { ...checkedInputs(), __provider: "new text" }, silentLog), NOTHING);
    });

    it("takes --flag and --flag=true for the same, and a flag that is not known yet for a change", () => {
        assert.deepEqual(compare({ installFlags: ["--debug"] }, { installFlags: ["--debug=true"] }), NOTHING);
        assert.deepEqual(compare({ installFlags: ["--debug"] }, { installFlags: ["--debug=false"] }), UPDATE);
        const unknown = diff(storedOutputs(), { ...checkedInputs(), installFlags: [UNKNOWN] }, silentLog);
        assert.deepEqual(unknown, UPDATE);
    });

    it("sees an input that was taken out", () => {
        assert.deepEqual(compare({ connection: { privateKey: newSshKey() } }, {}), UPDATE);
        assert.deepEqual(compare({ labels: { zone: "a" } }, {}), UPDATE);
        assert.deepEqual(compare({ kubeletRootDir: "/srv/kubelet" }, {}).replaces, ["kubeletRootDir"]);
    });
});

describe("diff of names and addresses", () => {
    it("keeps a node that is named what it is called already", () => {
        assert.deepEqual(compare({}, { nodeName: "c2" }), UPDATE);
        assert.deepEqual(compare({ host: "c2.example" }, { host: "c2.example", privateAddress: "10.0.0.12" }), UPDATE);
        assert.deepEqual(compare({}, { kubeletRootDir: "/var/lib/k0s/kubelet" }), UPDATE);
    });

    it("keeps a worker whatever address is named for it, and a controller to whose address a second one comes", () => {
        const named = checkedInputs({ privateAddress: "10.9.0.12" }, "worker");
        assert.deepEqual(diff(storedOutputs(checkedInputs({}, "worker")), named, silentLog), UPDATE);
        assert.deepEqual(compare({}, { privateAddress: "10.9.0.12" }).replaces, ["privateAddress"]);
        assert.deepEqual(compare({}, { privateAddress: "10.0.0.12,fd00::12" }), UPDATE);
        assert.deepEqual(compare({}, { privateAddress: "fd00::12,10.0.0.12" }).replaces, ["privateAddress"]);
    });

    it("keeps a node whose address is written in another way, and sees that it is the same machine", () => {
        const peerAddress = "fd00::12";
        const named = { host: "C2.example.com." };
        assert.deepEqual(compare(named, { host: "c2.example.com" }), UPDATE);
        assert.deepEqual(compare(named, { ...named, privateAddress: "FD00:0::12,10.0.0.12" }, { peerAddress }), UPDATE);
        assert.deepEqual(compare({ host: "FD00::12" }, { host: "fd00:0::12" }, { peerAddress }), UPDATE);
        assert.equal(
            compare({ ...named, ...TRIGGERED }, { host: "c2.example.com", triggers: [1] }).deleteBeforeReplace,
            true,
        );
    });

    it("keeps a controller whose address is named as it was found, or whose member was never seen", () => {
        const [wrong, right] = [{ privateAddress: "10.9.0.12" }, { privateAddress: "FD00::0:12" }];
        assert.deepEqual(compare(wrong, right, { peerAddress: "fd00::12" }), UPDATE);
        assert.deepEqual(compare({}, right, { memberId: undefined }), UPDATE);
        assert.deepEqual(compare({}, right, { memberId: undefined, status: "joining" }).replaces, ["privateAddress"]);
    });

    it("keeps a node whose name or address is no longer given", () => {
        assert.deepEqual(compare({ nodeName: "c2" }, {}), UPDATE);
        assert.deepEqual(compare({ privateAddress: "10.0.0.12" }, {}), UPDATE);
    });

    const order: readonly [why: string, before: RawObject, after: RawObject, deleteFirst: boolean][] = [
        ["another machine with another name", {}, { host: "10.0.0.13" }, false],
        ["another role on the same machine", {}, { role: "controller" }, true],
        ["triggers on the same machine", TRIGGERED, { triggers: [1] }, true],
        [
            "another machine with the same private address",
            { privateAddress: "10.1.0.1" },
            { host: "x", privateAddress: "10.1.0.1" },
            true,
        ],
        ["another machine with the same explicit name", { nodeName: "c2" }, { host: "x", nodeName: "c2" }, true],
        ["another machine that gets the name of this one", {}, { host: "x", nodeName: "c2" }, true],
        ["another machine with another explicit name", { nodeName: "c2" }, { host: "x", nodeName: "c3" }, false],
        ["the machine's address in place of its name", { host: "c2.example" }, { host: "10.0.0.12" }, true],
    ];
    for (const [why, before, after, deleteFirst] of order) {
        it(`${deleteFirst ? "deletes first" : "creates first"}: ${why}`, () => {
            const result = compare(before, after);
            assert.notDeepEqual(result.replaces, []);
            assert.equal(result.deleteBeforeReplace, deleteFirst);
        });
    }

    it("creates first on a host that is not known yet", () => {
        const result = diff(
            storedOutputs(),
            { ...checkedInputs(), host: UNKNOWN, privateAddress: UNKNOWN, nodeName: UNKNOWN },
            silentLog,
        );
        assert.equal(result.deleteBeforeReplace, false);
    });
});

describe("diff of what was found", () => {
    function logged(
        found: Partial<ObservedOutputs>,
        after: RawObject = {},
    ): { result: ReturnType<typeof diff>; lines: string[] } {
        const lines: string[] = [];
        const log: Log = textLog((text) => lines.push(text));
        return { result: diff(storedOutputs(checkedInputs(), found), checkedInputs(after), log), lines };
    }

    for (const status of ["joining", "degraded", "unreachable"] as const) {
        it(`updates a node that is ${status}, and says so`, () => {
            const { result, lines } = logged({ status });
            assert.deepEqual(result, UPDATE);
            assert.deepEqual(lines, [`will be updated: its status is ${status}`]);
        });
    }

    it("updates for drift, never replaces, and gives the reason in one line", () => {
        const { result, lines } = logged({
            status: "degraded",
            drift: ["k0sworker is stopped", "Node w1 is cordoned"].map(otherDrift),
        });
        assert.deepEqual(result, UPDATE);
        assert.deepEqual(lines, ["will be updated: k0sworker is stopped; Node w1 is cordoned"]);
    });

    it("says nothing about drift of a node that will be replaced", () => {
        const { result, lines } = logged({ drift: ["k0sworker is stopped"].map(otherDrift) }, { host: "10.0.0.13" });
        assert.deepEqual([result.replaces, lines], [["host"], ["will be replaced: host changed"]]);
    });

    it("says in the same line what else changed, after the drift", () => {
        const { lines } = logged(
            { state: "rebuild: k0s is not installed", drift: ["k0s is not installed"].map(otherDrift) },
            OTHER["labels"],
        );
        assert.deepEqual(lines, ["will be updated: rebuild: k0s is not installed; labels.zone changed"]);
    });

    it("does not mind another version of k0s", () => {
        assert.deepEqual(logged({ k0sVersion: "v1.37.0+k0s.0" }).result, NOTHING);
    });

    it("does not mind state of a version without an input that has a default", () => {
        const { preflight: _, ...older } = storedOutputs();
        assert.deepEqual(diff(older, checkedInputs(), silentLog), NOTHING);
    });
});

describe("diff never", () => {
    it("throws, whatever is in the state", () => {
        for (const olds of [
            {},
            { host: null },
            { connection: 5, cluster: [], drift: "x", role: {} },
            { __provider: 1 },
        ]) {
            assert.equal(diff(olds, checkedInputs(), silentLog).changes, true);
            assert.doesNotThrow(() => diff(storedOutputs(), olds, silentLog));
            assert.doesNotThrow(() => diff(storedOutputs(), { ...olds, host: { toString: 3 } }));
        }
        const broken = Object.defineProperty({ ...storedOutputs() }, "drift", {
            get: () => {
                throw new Error("broken");
            },
        });
        assert.deepEqual(diff(broken, checkedInputs(), silentLog), UPDATE);
    });

    it("logs a value of the state other than drift and status", () => {
        const lines: string[] = [];
        const secret = newSshKey();
        const olds = storedOutputs(checkedInputs({ connection: { privateKey: secret } }), {
            drift: ["k0s is stopped"].map(otherDrift),
        });
        diff(
            olds,
            checkedInputs(),
            textLog((text) => lines.push(text)),
        );
        assert.equal(lines.length, 1);
        for (const line of secret.trim().split("\n")) assert.ok(!lines.join().includes(line));
    });
});

describe("changed inputs", () => {
    it("tell an update what there is to do", () => {
        const olds = storedOutputs();
        assert.deepEqual(changedInputs(olds, checkedInputs({ labels: { a: "b" }, drain: { timeout: 1 } })).sort(), [
            "drain",
            "labels",
        ]);
        assert.equal(isStateOnlyChange(changedInputs(olds, checkedInputs({ k0s: { version: "v1.37.0" } }))), true);
        assert.equal(isStateOnlyChange(changedInputs(olds, checkedInputs({ labels: { a: "b" } }))), false);
        assert.equal(isStateOnlyChange(["invented"]), false);
        assert.equal(computeDiff(olds, checkedInputs()).reason, undefined);
    });
});

describe("docs/reference.md#inputs", () => {
    const text = readPage("docs/reference.md#inputs").replace(/ +/g, " ");

    it("has the effect of every input as the code has it", () => {
        const rows = text.matchAll(/^\| `(\w+)` .*\| (replace|update|store|—) \|$/gm);
        const documented = Object.fromEntries(
            [...rows].map(([, name = "", effect]): [string, unknown] => [name, effect]),
        );
        const { owner: _, ...effects } = EFFECTS;
        assert.deepEqual(documented, { ...effects, allowSkippedRemoval: "—" });
    });

    it("has every default as the code has it", () => {
        const { host: _h, owner: _o, cluster, ...inputs } = checkedInputs();
        const { controllers: _, connection: __, ...limits } = cluster as RawObject;
        for (const [name, value] of leaves({ ...inputs, cluster: limits })) {
            const cell = typeof value === "string" ? value : JSON.stringify(value);
            // `drain.concurrency` has this value only without a pool.
            const row = new RegExp(`^\\| \`${name}\` .*\\| ([^|]*, else )?\`${escaped(cell)}\` \\|`, "m");
            assert.match(text, row);
        }
    });
});

function escaped(literal: string): string {
    return literal.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
}

function leaves(bag: RawObject, prefix = ""): [string, unknown][] {
    return Object.entries(bag).flatMap(([name, value]) =>
        isObject(value) && Object.keys(value).length > 0
            ? leaves(value, `${prefix}${name}.`)
            : [[`${prefix}${name}`, value]],
    );
}
