import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { check } from "../../provider/inputs/check";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import type { NodeKind } from "../../provider/model/inputs";

const OWN = { owner: "o/p/s/n", host: "10.0.0.12", cluster: { controllers: [{ host: "10.0.0.11" }] } };

function reasonsFor(given: RawObject, kind: NodeKind = "controller"): Record<string, string> {
    const { failures } = check(kind, { ...OWN, ...given });
    return Object.fromEntries(failures.map(({ property, reason }) => [property, reason]));
}

describe("check of words of other tools", () => {
    const cases: readonly (readonly [given: RawObject, property: string, reason: RegExp])[] = [
        [{ connection: { keyPath: "~/.ssh/id" } }, "connection.keyPath", /privateKey takes the key itself/],
        [{ connection: { bastion: { address: "b" } } }, "connection.bastion", /is not supported here; use proxy/],
        [{ keyPath: "~/.ssh/id" }, "keyPath", /privateKey takes the key itself.*in connection/],
        [{ bastion: {} }, "bastion", /connection\.proxy/],
        [{ hooks: { apply: { before: [] } } }, "hooks.apply", /beforeAdd and afterAdd/],
        [{ files: { "/a": { src: "a" } } }, 'files["/a"].src', /is not supported here; use source/],
        [{ ssh: {} }, "ssh", /is not supported here; use connection/],
    ];
    for (const [given, property, reason] of cases) {
        it(`explains ${property}, to workers as well`, () => {
            for (const kind of ["controller", "worker"] as const)
                assert.match(reasonsFor(given, kind)[property] ?? "", reason);
        });
    }
});

describe("check of a connection that is shared with @pulumi/command", () => {
    it("accepts and leaves out the host where it is the resource's, or may be", () => {
        for (const host of ["10.0.0.12", UNKNOWN]) {
            const { inputs, failures } = check("worker", { ...OWN, connection: { host, user: "me" } });
            assert.deepEqual(failures, []);
            assert.deepEqual(
                inputs["connection"],
                check("worker", { ...OWN, connection: { user: "me" } }).inputs["connection"],
            );
        }
    });

    it("accepts it of a controller as well", () => {
        const named = { host: "10.0.0.11", connection: { host: "10.0.0.11" } };
        assert.deepEqual(reasonsFor({ cluster: { controllers: [named] } }), {});
        const spelled = { host: "C1.example.", connection: { host: "c1.example" } };
        assert.deepEqual(reasonsFor({ cluster: { controllers: [spelled] } }), {});
        const connection = { host: "10.0.0.11", user: "me" };
        assert.deepEqual(reasonsFor({ cluster: { controllers: ["10.0.0.10", "10.0.0.11"], connection } }), {});
    });

    it("refuses another host", () => {
        assert.match(
            reasonsFor({ connection: { host: "10.0.0.99" } })["connection.host"] ?? "",
            /equal the resource's host/,
        );
        const cluster = { controllers: ["10.0.0.11"], connection: { host: "10.0.0.99" } };
        assert.match(reasonsFor({ cluster })["cluster.connection.host"] ?? "", /equal the resource's host/);
    });
});
