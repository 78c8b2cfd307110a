import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { InputError } from "../../provider/basics/errors";
import { parseClusterQueryInputs, parseKubeconfigInputs } from "../../provider/inputs/query-inputs";
import type { RawObject } from "../../provider/model/raw-object";

const CLUSTER = { controllers: [{ host: "10.0.0.1" }] };

describe("the arguments of functions", () => {
    it("get their defaults, and each controller its login, without another machine's host and key", () => {
        const connection = { user: "ops", password: "secret", host: "10.0.0.9", hostKey: "SHA256:x" };
        const own = { host: "10.0.0.2", connection: { user: "admin" } };
        const { cluster, ...rest } = parseKubeconfigInputs({
            cluster: { controllers: [...CLUSTER.controllers, own] },
            connection,
        });
        const defaults = { port: 22, dialErrorLimit: 10, perDialTimeout: 15 };
        assert.deepEqual(
            cluster.controllers.map((one) => one.connection),
            [
                { ...defaults, user: "ops", password: "secret" },
                { ...defaults, user: "admin" },
            ],
        );
        const { timeout, groups, expiresAfter } = rest;
        assert.deepEqual({ timeout, groups, expiresAfter }, { timeout: 60, groups: [], expiresAfter: 8760 });
    });

    it("may name controllers by their addresses, with one login for all of them in the cluster", () => {
        const cluster = { controllers: ["10.0.0.1"], connection: { user: "all" } };
        const [only] = parseClusterQueryInputs({ cluster, connection: { user: "beside" } }).cluster.controllers;
        assert.deepEqual([only?.host, only?.connection.user], ["10.0.0.1", "all"]);
    });

    const WRONG: readonly [RawObject, RegExp][] = [
        [{}, /getKubeconfig: cluster is required/],
        [{ cluster: { controllers: [] } }, /cluster\.controllers must name at least one/],
        [{ cluster: { controllers: [undefined] } }, /cluster\.controllers\[0\] must be a string, got nothing/],
        [{ cluster: CLUSTER, sever: "https://a" }, /sever is not an input; did you mean server\?/],
        [{ cluster: CLUSTER, server: "api.example.com" }, /server must be a URL such as https:/],
        [{ cluster: CLUSTER, groups: ["dev"] }, /groups needs a user/],
        [{ cluster: CLUSTER, user: "a", groups: ["system:masters"] }, /groups\[0\] must not contain system:masters/],
        [{ cluster: CLUSTER, user: "a", expiresAfter: 0 }, /expiresAfter must be 1 hour or more/],
        [{ cluster: CLUSTER, connection: { privateKey: "~/.ssh/id_ed25519" } }, /connection\.privateKey/],
    ];
    for (const [given, complaint] of WRONG) {
        it(`are refused with ${String(complaint)}`, () => {
            assert.throws(
                () => parseKubeconfigInputs(given),
                (error: Error) => error instanceof InputError && complaint.test(error.message),
            );
        });
    }

    it("are each of their own function", () => {
        assert.equal(parseClusterQueryInputs({ cluster: CLUSTER, optional: true }).optional, true);
        assert.throws(
            () => parseClusterQueryInputs({ cluster: CLUSTER, user: "alice" }),
            /getCluster: user is not an input/,
        );
    });
});
