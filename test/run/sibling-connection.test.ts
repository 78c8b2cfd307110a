import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Connection } from "../../provider/model/inputs";
import type { RawObject } from "../../provider/model/raw-object";
import { withBorrowedAccess } from "../../provider/run/sibling-connection";

const STORED: Connection = { openSsh: { configFile: "old" }, dialErrorLimit: 10, perDialTimeout: 15 };
const HARDENED = { openSsh: { configFile: "new", client: true }, tunnel: "command" };
const BORROWED = { ...STORED, openSsh: { configFile: "old", client: true }, mayBorrowTunnel: true };

const node = (host: string, connection: object): RawObject => ({ host, role: "controller", connection });

function connectionOfC1(checked: readonly RawObject[], connection = STORED): Connection {
    return withBorrowedAccess({ host: "c1", connection }, checked).connection;
}

describe("a stored connection", () => {
    it("borrows both inputs for hardened hosts from its siblings, and nothing else", () => {
        assert.deepEqual(connectionOfC1([node("c2", HARDENED)]), BORROWED);
    });

    it("borrows them from cluster.connection in a stack of workers", () => {
        const cluster = { controllers: ["c2"], connection: HARDENED };
        assert.deepEqual(connectionOfC1([{ host: "w1", role: "worker", connection: {}, cluster }]), BORROWED);
    });

    it("borrows nothing if the program declares its host without them", () => {
        const c2 = { ...node("c2", HARDENED), cluster: { controllers: ["c1"], connection: HARDENED } };
        assert.deepEqual(connectionOfC1([c2, node("c1", {})]), STORED);
    });

    it("keeps the built-in client if it has a login password, which ssh cannot be given", () => {
        const withPassword = { ...STORED, password: "secret" };
        assert.deepEqual(connectionOfC1([node("c2", HARDENED)], withPassword), {
            ...withPassword,
            mayBorrowTunnel: true,
        });
    });
});
