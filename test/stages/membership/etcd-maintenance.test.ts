import assert from "node:assert/strict";
import { describe, it } from "mocha";
import {
    ETCD_MAINTENANCE_PATH,
    installEtcdMaintenance,
    removeEtcdMaintenance,
} from "../../../provider/stages/membership/etcd-maintenance";
import { cleanFolders } from "../../../provider/stages/service/reset-host";
import { callsStartingWith } from "../../world/support/fake-calls";
import { type OperationFixture, buildOperation } from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

const NAME = "etcd-maintenance.service";
const UNIT = `/etc/systemd/system/${NAME}`;
const DROP_IN = `${UNIT}.d/limits.conf`;
const TEXT = `[Service]
EnvironmentFile=-/etc/default/etcd-maintenance
ExecStart=${ETCD_MAINTENANCE_PATH} serve --config=/etc/etcd-maintenance/config.yaml --cacert /var/lib/k0s/pki/etcd/ca.crt
`;

function world(): OperationFixture {
    const made = buildOperation({ helper: {}, target: {} });
    made.helperFiles
        .set(ETCD_MAINTENANCE_PATH, "program")
        .set(UNIT, TEXT)
        .set(DROP_IN, "[Service]\nLimitNOFILE=1024\n")
        .set("/etc/default/etcd-maintenance", "PORT=18088")
        .set("/etc/etcd-maintenance/config.yaml", "grpcPort: 5557")
        .set("/var/lib/k0s/pki/etcd/ca.crt", "k0s's");
    const helper = made.operation.cluster.helperController;
    Object.assign(helper.assets, { findUnitFiles: async () => [UNIT, DROP_IN] });
    return made;
}

const install = (given: OperationFixture): Promise<unknown> => stageOutcome(given, installEtcdMaintenance);

describe("the etcd maintenance service", () => {
    it("is skipped if the helper lacks its binary or unit", async () => {
        const none = buildOperation();
        await installEtcdMaintenance(none.operation);
        none.helperFiles.set(ETCD_MAINTENANCE_PATH, "program");
        await installEtcdMaintenance(none.operation);
        assert.deepEqual([...none.lines, ...callsStartingWith(none.calls, "c3")], []);
    });

    it("is installed and started with the files that its unit refers to, except those of k0s", async () => {
        const given = world();
        assert.equal(await install(given), `${NAME} from 10.0.0.1`);
        assert.deepEqual(
            [...given.files.keys()].sort(),
            [
                ETCD_MAINTENANCE_PATH,
                UNIT,
                DROP_IN,
                "/etc/default/etcd-maintenance",
                "/etc/etcd-maintenance/config.yaml",
            ].sort(),
        );
        assert.equal(given.assetState.units.get(NAME), "up");
        assert.ok(
            given.calls.findIndex((call) => call.startsWith("c3 writeMarker")) <
                given.calls.findIndex((call) => call.startsWith("c3 putExecutable")),
        );
    });

    it("is installed with the credentials that its unit loads", async () => {
        const given = world();
        given.helperFiles
            .set(DROP_IN, "[Service]\nLoadCredential=token:/etc/etcd-maintenance/token\nLoadCredential=inherited\n")
            .set("/etc/etcd-maintenance/token", "s3cret");
        await install(given);
        assert.equal(given.files.get("/etc/etcd-maintenance/token"), "s3cret");
    });

    it("is installed with a directory of credentials, but not with a directory that its command names", async () => {
        const given = world();
        given.helperFiles
            .set(DROP_IN, "[Service]\nLoadCredential=keys:/etc/keys\nExecStartPre=/bin/ls /srv/snapshots\n")
            .set("/etc/keys/one", "s3cret")
            .set("/srv/snapshots/one", "data");
        await install(given);
        assert.deepEqual([given.files.get("/etc/keys/one"), given.files.has("/srv/snapshots/one")], ["s3cret", false]);
    });

    it("is refused before any of its files is written if the host lacks an owner", async () => {
        const given = world();
        given.helperAssetState.owners.set("/etc/default/etcd-maintenance", { user: "vault" });
        await assert.rejects(install(given), ({ message }: Error) => {
            assert.match(message, /no user vault, which must own \/etc\/default\/etcd-maintenance/);
            return !message.includes("Nothing was changed");
        });
        assert.deepEqual([...given.files.keys()], []);
    });

    it("keeps its files if the host already has it, and a removal only disables it", async () => {
        const given = world();
        given.files.set(UNIT, "its own").set(ETCD_MAINTENANCE_PATH, "its own");
        await install(given);
        assert.equal(given.files.get(UNIT), "its own");
        assert.equal(given.assetState.units.get(NAME), "up");
        Object.assign(given.operation.target.assets, { findUnitFiles: async () => [UNIT] });
        await removeEtcdMaintenance(given.operation);
        assert.deepEqual([given.assetState.units.get(NAME), given.files.get(UNIT)], ["down", "its own"]);
        assert.deepEqual(given.operation.progress.marker.put?.units, []);
    });

    it("is stopped, disabled and removed, with its files, by a removal", async () => {
        const given = world();
        await install(given);
        given.calls.length = 0;
        await removeEtcdMaintenance(given.operation);
        assert.deepEqual(callsStartingWith(given.calls, "c3 material"), [
            `c3 material findUnitFiles ${ETCD_MAINTENANCE_PATH}`,
            `c3 material controlUnit down ${NAME}`,
            `c3 material remove ${UNIT} ${DROP_IN} ${UNIT}.d`,
            `c3 material controlUnit forget ${NAME}`,
        ]);
        await cleanFolders(given.operation);
        assert.deepEqual([...given.files.keys()], []);
    });
});
