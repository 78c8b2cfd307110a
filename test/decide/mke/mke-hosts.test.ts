import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    knownAddressesOf,
    planHostAddition,
    planFlagsChange,
    planHostRemoval,
} from "../../../provider/decide/mke/mke-hosts";
import type { NodeInputs } from "../../../provider/model/inputs";
import { blankHost, node } from "../build";
import { checkedInputs } from "../../world/support/node-builders";

const inputs = (change: object = {}, kind: "controller" | "worker" = "controller"): NodeInputs =>
    checkedInputs({ host: "10.0.0.3", ...change }, kind) as unknown as NodeInputs;

const entry = (address: string, role = "controller+worker", ssh: object = { keyPath: "/k" }): object => ({
    role,
    ssh: { address, user: "ubuntu", port: 22, ...ssh },
});
const OTHERS = [entry("10.0.0.1"), entry("10.0.0.11", "worker", { keyPath: "/w" })];

const settingsOf = (installFlags: readonly string[]) => ({ installFlags, taints: [] });
const planEdit = (before: readonly (readonly string[])[], after: readonly string[]) =>
    planFlagsChange(before.map(settingsOf), settingsOf(after));

/** The entry that would be appended. */
function appended(hosts: readonly unknown[] | undefined, given: NodeInputs): unknown {
    const change = planHostAddition(hosts, given);
    if (change.kind !== "patch") throw new Error(JSON.stringify(change));
    return change.operations[0]?.value;
}

describe("the host's entry in MkeConfig", () => {
    it("has the fields of a k0sctl host, and no more than the program gives", () => {
        assert.deepEqual(planHostAddition(OTHERS, inputs()), {
            kind: "patch",
            operations: [
                {
                    op: "add",
                    path: "/spec/hosts/-",
                    value: entry("10.0.0.3", undefined, { user: "root", keyPath: "/k" }),
                },
            ],
        });
        const proxy = { host: "198.51.100.7", user: "jump", port: 2222, privateKey: "" };
        const all = inputs({
            connection: { user: "admin", port: 2022, proxy: { host: proxy.host, user: proxy.user, port: proxy.port } },
            privateAddress: "10.1.0.3",
            nodeName: "c3",
            installFlags: ["--debug", "--profile=x"],
        });
        assert.deepEqual(appended(OTHERS, all), {
            role: "controller+worker",
            ssh: {
                ...{ address: "10.0.0.3", user: "admin", port: 2022, keyPath: "/k" },
                bastion: { address: "198.51.100.7", user: "jump", port: 2222, keyPath: "/k" },
            },
            privateAddress: "10.1.0.3",
            hostname: "c3",
            installFlags: ["--debug", "--profile=x"],
        });
        const both = appended(OTHERS, { ...all, privateAddress: "10.1.0.3,fd00::3" });
        assert.equal((both as { privateAddress?: string }).privateAddress, "10.1.0.3");
    });

    it("takes the key path from the program, then an entry of the same role, then any entry, or omits it", () => {
        const keyOf = (hosts: readonly unknown[], given: NodeInputs): unknown =>
            (appended(hosts, given) as { ssh: { keyPath?: string } }).ssh.keyPath;
        const worker = inputs({}, "worker");
        assert.equal(keyOf(OTHERS, inputs({ mke: { keyPath: "/mine" } })), "/mine");
        assert.equal(keyOf(OTHERS, worker), "/w");
        assert.equal(keyOf([entry("10.0.0.1")], worker), "/k");
        assert.equal(keyOf([entry("10.0.0.1", "worker", {})], worker), undefined);
    });

    it("takes a bastion's key file from an entry with the same bastion", () => {
        const bastion = { address: "198.51.100.7", user: "jump", port: 22, keyPath: "/b" };
        const given = inputs({ connection: { proxy: { host: "198.51.100.7", user: "jump" } } });
        const made = appended([entry("10.0.0.1", "worker", { keyPath: "/k", bastion })], given);
        assert.deepEqual((made as { ssh: { bastion: object } }).ssh.bastion, bastion);
    });

    it("never holds a key or a password", () => {
        const given = inputs({
            connection: { password: "pass-1", sudoPassword: "pass-2" },
        });
        assert.ok(!JSON.stringify(appended(OTHERS, given)).includes("pass-"));
    });

    it("creates a missing list if a key path is specified", () => {
        const given = inputs({ mke: { keyPath: "/mine" } });
        assert.deepEqual(planHostAddition(undefined, given), {
            kind: "patch",
            operations: [
                {
                    op: "add",
                    path: "/spec/hosts",
                    value: [entry("10.0.0.3", undefined, { user: "root", keyPath: "/mine" })],
                },
            ],
        });
    });

    const nothingOrRefused: readonly [string, unknown[], NodeInputs, string, RegExp][] = [
        [
            "is there already, whatever else it says",
            [entry("10.0.0.3", undefined, { port: 1 })],
            inputs(),
            "nothing",
            /listed already/,
        ],
        [
            "is there in another spelling",
            [entry("2001:DB8:0::3")],
            inputs({ host: "2001:db8::3" }),
            "nothing",
            /listed already/,
        ],
        [
            "is no entry for a plain controller",
            OTHERS,
            inputs({ role: "controller" }),
            "nothing",
            /no role for a controller/,
        ],
        ["has another role", [entry("10.0.0.3", "worker")], inputs(), "refuse", /lists 10\.0\.0\.3 with role "worker"/],
        ["has no key file to go by", [], inputs(), "refuse", /specifies an SSH key path/],
    ];
    for (const [what, hosts, given, kind, why] of nothingOrRefused) {
        it(`${what}: ${kind}`, () => {
            const change = planHostAddition(hosts, given);
            assert.equal(change.kind, kind);
            assert.match("reason" in change ? change.reason : "", why);
        });
    }
});

describe("removing a host from MkeConfig", () => {
    it("removes its entries by address and role, the last one first, and nothing else", () => {
        const hosts = [entry("10.0.0.3"), ...OTHERS, "odd", entry("10.0.0.3", "worker"), entry("10.0.0.3")];
        assert.deepEqual(planHostRemoval(hosts, inputs()), {
            kind: "patch",
            operations: [
                { op: "remove", path: "/spec/hosts/5" },
                { op: "remove", path: "/spec/hosts/0" },
            ],
        });
    });

    it("does nothing where it is not listed, or is a plain controller", () => {
        for (const hosts of [undefined, [], OTHERS, [null, 1]])
            assert.equal(planHostRemoval(hosts, inputs()).kind, "nothing");
        assert.equal(planHostRemoval([entry("10.0.0.3")], inputs({ role: "controller" })).kind, "nothing");
    });
});

describe("flags of a host in MkeConfig, after the program changed them", () => {
    const before = ["--profile=a"];
    const after = ["--profile=b", "--debug"];
    const withFlags = (installFlags: unknown): object => ({ ...entry("10.0.0.3"), noTaints: true, installFlags });
    const change = (hosts: readonly unknown[] | undefined, installFlags = after, earlier = [before]): unknown => {
        const decided = planEdit(earlier, installFlags)(hosts, inputs());
        return decided.kind === "patch" ? decided.operations : decided;
    };
    const path = "/spec/hosts/1/installFlags";

    it("replace only the flags, in every entry with the host's address and role", () => {
        const hosts = [entry("10.0.0.1"), withFlags(before), entry("10.0.0.3", "worker"), withFlags(before)];
        assert.deepEqual(change(hosts), [
            { op: "add", path, value: after },
            { op: "add", path: "/spec/hosts/3/installFlags", value: after },
        ]);
        assert.deepEqual(change([entry("10.0.0.1"), entry("10.0.0.3")], after, [[]]), [
            { op: "add", path, value: after },
        ]);
        assert.deepEqual(change([entry("10.0.0.1"), withFlags(before)], []), [{ op: "remove", path }]);
    });

    it("are recognised in another spelling, and after an interrupted change", () => {
        assert.deepEqual(change([entry("10.0.0.1"), withFlags(["--debug=true"])], after, [["--debug"]]), [
            { op: "add", path, value: after },
        ]);
        assert.deepEqual(change([entry("10.0.0.1"), withFlags(after)], before, [before, after]), [
            { op: "add", path, value: before },
        ]);
    });

    it("keep externally added flags, as the service does", () => {
        const theirs = ["--theirs=1", "--profile=a", "--kubelet-extra-args=--theirs=1"];
        const value = ["--theirs=1", "--profile=b", "--kubelet-extra-args=--theirs=1", "--debug=true"];
        assert.deepEqual(change([entry("10.0.0.1"), withFlags(theirs)]), [{ op: "add", path, value }]);
    });

    const untouched: readonly [string, readonly unknown[] | undefined, RegExp][] = [
        ["it is not listed", OTHERS, /not listed/],
        ["there is no list", undefined, /not listed/],
        ["its entry has another role", [entry("10.0.0.3", "worker")], /not listed/],
        ["its entry has them, in whatever words", [withFlags(["--debug=true", "--profile=b"])], /listed already/],
        ["its entry has something else there", [withFlags("--profile=a"), withFlags([1])], /listed already/],
    ];
    for (const [what, hosts, why] of untouched) {
        it(`are not touched where ${what}`, () => {
            const decided = planEdit([before], after)(hosts, inputs());
            assert.match("reason" in decided ? decided.reason : "", why);
        });
    }

    it("are skipped for a plain controller, which has no entry", () => {
        const decided = planEdit([before], after)(
            [withFlags(before)],
            inputs({ role: "controller", installFlags: after }),
        );
        assert.equal(decided.kind, "nothing");
    });
});

describe("an entry in MkeConfig with a public address", () => {
    const PUBLIC = "203.0.113.3";
    const hosts = [entry("10.0.0.1"), entry(PUBLIC)];
    const own = { nodeName: "c3", peerAddress: "10.0.0.3" };
    const known = (ownAddresses: string[], publicAddresses: string[] = [], otherAddresses: string[] = []) => {
        const nodes = [
            node("c1", { addresses: ["10.0.0.1", ...otherAddresses] }),
            node("c3", { addresses: ["10.0.0.3", ...ownAddresses] }),
        ];
        return { ...inputs(), ...knownAddressesOf(own, nodes, blankHost("c3", { publicAddresses })) };
    };
    const NOT_LISTED = { kind: "nothing", reason: "not listed" };

    it("is matched through the Node's addresses or those of the cloud", () => {
        for (const given of [known([PUBLIC]), known([], [PUBLIC])]) {
            assert.deepEqual(planHostAddition(hosts, given), { kind: "nothing", reason: "listed already" });
            assert.equal(planEdit([[]], ["--debug"])(hosts, given).kind, "patch");
        }
    });

    it("is removed together with a second entry for the same node", () => {
        assert.deepEqual(planHostRemoval([...hosts, entry("10.0.0.3")], known([PUBLIC])), {
            kind: "patch",
            operations: [2, 1].map((index) => ({ op: "remove", path: `/spec/hosts/${index}` })),
        });
    });

    it("stays if the address has moved to another Node", () => {
        assert.deepEqual(planHostRemoval(hosts, known([], [PUBLIC], [PUBLIC])), NOT_LISTED);
    });

    it("that matches no Node holds back only an existing node of its role, until the advice is followed", () => {
        const change = planHostAddition(hosts, known([]));
        assert.match(change.kind === "nothing" ? change.reason : "", /\n +203.0.113.3\nSet `privateAddress: 10.0.0.3`/);
        const corrected = [{ ...entry(PUBLIC), privateAddress: "10.0.0.3" }];
        assert.deepEqual(planHostAddition(corrected, known([])), { kind: "nothing", reason: "listed already" });
        assert.equal(planHostAddition(hosts, { ...known([]), isNew: true }).kind, "patch");
        assert.equal(planHostAddition([entry(PUBLIC, "worker")], known([])).kind, "patch");
    });
});
