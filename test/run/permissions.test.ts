import assert from "node:assert/strict";
import { beforeEach, describe, it } from "mocha";
import { removalSettings } from "../../provider/decide/removal/removal-settings";
import type { NodeInputs } from "../../provider/model/inputs";
import { RemovalPermissions } from "../../provider/run/permissions";

const OWNER = "organization/mke/test/c1";
const UNKNOWN = "04da6b54-80e4-46f7-96ec-b56ff0331ba9";
const old = {
    user: "root",
    port: 22,
    privateKey: "old",
    hostKey: "SHA256:old",
    dialErrorLimit: 10,
    perDialTimeout: 15,
};
const inState = {
    owner: OWNER,
    host: "10.0.0.1",
    connection: old,
    cluster: { controllers: [{ host: "10.0.0.2", connection: old }], minControllers: 1, maxControllers: 7 },
    allowStrandedWorkers: false,
    onUnreachable: "fail",
    drain: {},
    timeouts: {},
} as unknown as NodeInputs;

describe("permissions of a removal", () => {
    let said: RemovalPermissions;
    beforeEach(() => (said = new RemovalPermissions()));
    const removalInputs = (stored: NodeInputs): NodeInputs =>
        removalSettings(said.withCurrentCredentials("controller", stored), {
            resource: { inputs: said.inputsOf("controller", stored.owner) },
        });

    it("are those in state where no program was seen", () => {
        assert.deepEqual(removalInputs(inState), inState);
    });

    it("are those that the program gives the same resource now", () => {
        said.remember("controller", {
            ...inState,
            allowStrandedWorkers: true,
            onUnreachable: "remove-from-cluster",
        });
        const { allowStrandedWorkers, onUnreachable } = removalInputs(inState);
        assert.deepEqual([allowStrandedWorkers, onUnreachable], [true, "remove-from-cluster"]);
    });

    it("are taken back by the program too", () => {
        said.remember("controller", { ...inState });
        const { allowStrandedWorkers } = removalInputs({
            ...inState,
            allowStrandedWorkers: true,
        });
        assert.equal(allowStrandedWorkers, false);
    });

    it("of another resource, of the other kind, or not known yet are none", () => {
        const all = { allowStrandedWorkers: true, onUnreachable: "remove-from-cluster" };
        said.remember("controller", { ...all, owner: `${OWNER}x` });
        said.remember("worker", { ...all, owner: OWNER });
        assert.deepEqual(removalInputs(inState), inState);
        said.remember("controller", { owner: OWNER, onUnreachable: UNKNOWN });
        assert.deepEqual(removalInputs(inState), inState);
    });

    it("come with the logins of today, but the host keys in state", () => {
        const now = { ...old, user: "admin", privateKey: "new", hostKey: "SHA256:new" };
        const controllers = [
            { host: "10.0.0.2", connection: now },
            { host: "10.0.0.3", connection: now },
        ];
        said.remember("controller", { ...inState, connection: now, cluster: { controllers } });
        const { connection, cluster } = removalInputs(inState);
        const expected = { ...now, hostKey: "SHA256:old" };
        assert.deepEqual(connection, expected);
        assert.deepEqual(cluster.controllers, [{ host: "10.0.0.2", connection: expected }]);
        assert.equal(cluster.minControllers, 1);
    });

    it("come with the logins in state where the node moved, or where the new ones are not known yet", () => {
        const now = { ...old, privateKey: "new" };
        said.remember("controller", { owner: OWNER, host: "10.0.0.9", connection: now });
        assert.deepEqual(removalInputs(inState), inState);
        said.remember("controller", { ...inState, connection: { ...now, privateKey: UNKNOWN }, cluster: {} });
        assert.deepEqual(removalInputs(inState), inState);
    });
});
