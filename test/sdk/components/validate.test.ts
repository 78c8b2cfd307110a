import assert from "node:assert/strict";
import { mock } from "node:test";
import * as pulumi from "@pulumi/pulumi";
import { describe, it } from "mocha";
import { InputError } from "../../../provider/basics/errors";
import { MkeControlPlane, MkeWorkerPool } from "../../../sdk";
import { sdk } from "../../../sdk/program-sdk";
import { resolveOutput, startMocks } from "../../world/support/mocks";
import { programErrorOf } from "../program-error";

const hosts = ["10.0.1.1"];
const cluster = { controllers: ["10.0.9.1"] };
const plane = (args: object) => new MkeControlPlane("c", { hosts, ...args });
const pool = (args: object) => new MkeWorkerPool("w", { hosts, cluster, ...args });

const BOTH: readonly (readonly [string, () => object, string])[] = [
    ["a Promise as hosts", () => ({ hosts: Promise.resolve(hosts) }), "`hosts` must be a plain value"],
    ["an Output as hosts", () => ({ hosts: pulumi.output(hosts) }), "`hosts` must be a plain value"],
    [
        "a string as hosts",
        () => ({ hosts: "10.0.1.1" }),
        "`hosts` must be a list of addresses or a record, got a string",
    ],
    ["a Set as hosts", () => ({ hosts: new Set(hosts) }), "`hosts` must be a list of addresses or a record"],
    [
        "a Map as hosts",
        () => ({ hosts: new Map([["a", "10.0.1.1"]]) }),
        "`hosts` must be a list of addresses or a record",
    ],
    ["missing hosts", () => ({ hosts: undefined }), "`hosts` is required"],
    ["an undefined list entry", () => ({ hosts: [undefined] }), "`hosts[0]` must be a string, got nothing"],
    ["an Output in a list", () => ({ hosts: [pulumi.output("10.0.1.1")] }), "use a record"],
    ["an undefined record entry", () => ({ hosts: { a: undefined } }), '`hosts["a"]` must be an address or an object'],
    ["an undefined address", () => ({ hosts: { a: { host: undefined } } }), '`hosts["a"].host` is undefined'],
    [
        "a misspelt per-host input",
        () => ({ hosts: { a: { hots: "10.0.1.1" } } }),
        '`hosts["a"].hots` is not an input; did you mean host?',
    ],
    [
        "a misspelt strategy",
        () => ({ strategy: "inplace" }),
        '`strategy` must be "replace-first" or "in-place", got "inplace"',
    ],
    ["an Output as strategy", () => ({ strategy: pulumi.output("in-place") }), "`strategy` must be a plain value"],
    ["a misspelt name", () => ({ stratgy: "in-place" }), "`stratgy` is not an input; did you mean strategy?"],
    ["a host besides hosts", () => ({ host: "10.0.1.2" }), "`host` is not supported here; use hosts"],
    [
        "a key in a host's entry",
        () => ({ hosts: { a: { host: "10.0.1.1", key: "b" } } }),
        '`hosts["a"].key` is not supported here; use the key in hosts',
    ],
    [
        "a name in a host's entry",
        () => ({ hosts: { a: { host: "10.0.1.1", name: "b" } } }),
        '`hosts["a"].name` is not an input; did you mean nodeName?',
    ],
    ["a machine that is no function", () => ({ machine: {} }), "`machine` must be a function"],
];

describe("the inputs of a component", () => {
    beforeEach(() => void startMocks());

    const rejects = (declare: () => unknown, text: string): void =>
        assert.throws(declare, (error) => error instanceof InputError && error.message.includes(text));

    for (const [title, args, text] of BOTH) {
        it(`are rejected with ${title}`, () => {
            rejects(() => plane(args()), text);
            rejects(() => pool(args()), text);
        });
    }

    it("are rejected with a control plane's own mistakes", () => {
        rejects(() => plane({ onDestroy: "Reset" }), '`onDestroy` must be "fail" or "reset", got "Reset"');
        rejects(() => plane({ cluster: { minControllers: "3" } }), "`cluster.minControllers` must be a number");
        rejects(() => plane({ cluster: Promise.resolve(cluster) }), "`cluster` must be a plain value");
        rejects(() => plane({ maxUnavailable: 1 }), "`maxUnavailable` is not an input");
        rejects(() => plane({ hosts: [] }), '`hosts` of "c" is empty');
        rejects(() => plane({ hosts: {}, cluster: { controllers: [] } }), '`hosts` of "c" is empty');
    });

    it("are rejected with a pool's own mistakes, also if it is empty", () => {
        rejects(() => pool({ hosts: [], maxUnavailable: "1" }), "`maxUnavailable` must be a percentage");
        rejects(() => pool({ hosts: [], cluster: undefined }), "`cluster` is required");
        rejects(
            () => pool({ strategy: "in-place", maxUnavailable: pulumi.output(1) }),
            "`maxUnavailable` must be a plain value",
        );
    });

    it("cause a warning if `machine` returns an unknown field", async () => {
        startMocks();
        const warn = mock.method(sdk.log, "warn", () => Promise.resolve());
        try {
            await resolveOutput(
                pool({ hosts: ["10.0.3.1"], machine: () => ({ triggers: [1], nodeName: "a", taints: [] }) }).drift,
            );
            assert.match(
                String(warn.mock.calls[0]?.arguments[0]),
                /`machine` returned taints, which is ignored\n +only host/,
            );
        } finally {
            warn.mock.restore();
        }
    });

    it("are rejected if a control plane sets them for its nodes", () => {
        const entry = (inputs: object): object => ({ hosts: { a: { host: hosts[0], ...inputs } } });
        const useOnDestroy = "onLastController` is not supported here; use onDestroy";
        rejects(() => plane({ onLastController: "reset" }), useOnDestroy);
        rejects(() => plane(entry({ onLastController: "reset" })), `\`hosts["a"].${useOnDestroy}`);
        rejects(() => plane(entry({ cluster })), '`hosts["a"].cluster` is not supported here; use the component');
    });

    it("may repeat a host's key as its name", async () => {
        const { nodes } = pool({ hosts: { a: { name: "a", host: "10.0.4.1" } } });
        assert.equal(await resolveOutput(nodes["a"]?.host ?? assert.fail()), "10.0.4.1");
    });

    it('are rejected with an invalid minControllers under onDestroy: "reset", also as an Output', async () => {
        const invalid = "`cluster.minControllers` must be";
        rejects(() => plane({ onDestroy: "reset", cluster: { minControllers: 0 } }), invalid);
        const error = await programErrorOf(() =>
            plane({ hosts: ["10.0.2.1"], onDestroy: "reset", cluster: { minControllers: pulumi.output(0) } }),
        );
        assert.ok(error.includes(invalid), error);
    });

    it("never show the value of a misplaced secret", () => {
        assert.throws(
            () => plane({ privateKey: "top-secret" }),
            (error: Error) =>
                error.message.includes("use connection.privateKey") && !error.message.includes("top-secret"),
        );
    });

    it("may leave a control plane empty if it names other controllers", async () => {
        assert.deepEqual((await resolveOutput(plane({ hosts: [], cluster }).cluster)).controllers, cluster.controllers);
    });
});
