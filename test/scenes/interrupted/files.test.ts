import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "mocha";
import type { RawObject } from "../../../provider/model/raw-object";
import { useShortLockRelease, captureLog, TestCluster } from "../../world/support/test-cluster";
import { newRun } from "../../world/support/provider";
import { keyFileWith } from "../../world/support/key-file";

const KEY = "/etc/app/key";
const BUNDLE = "/var/lib/k0s/images/bundle.tar";

describe("files of the program", function () {
    this.timeout("10m");
    useShortLockRelease();
    let world: TestCluster;
    let directory: string;

    before(() => (directory = mkdtempSync(join(tmpdir(), "mke-files-"))));
    after(() => rmSync(directory, { recursive: true }));
    afterEach(() => world.close());

    const onHost = (path: string): string | undefined => world.sim.getHost("w1").files.text(path);
    const source = (): string => {
        const path = join(directory, "bundle.tar");
        writeFileSync(path, "images");
        return path;
    };

    it("are there before k0s starts, follow the program without a restart, and go with the node", async () => {
        world = await TestCluster.start([]);
        const hooks = { beforeAdd: [], afterAdd: [] };
        const files = { [KEY]: { content: "one", mode: "0640" }, [BUNDLE]: { source: source() } };
        const { id, outs } = await world.create("w1", { files, hooks });
        assert.deepEqual([KEY, BUNDLE].map(onHost), ["one", "images"]);
        assert.equal(world.sim.getHost("w1").files.mode(KEY), 0o640);
        const running = world.sim.getHost("w1").units.daemon?.invocationId;

        const later = await world.update("w1", id, outs, {
            files: { [KEY]: { content: "two" }, "/opt/new": { content: "" } },
        });
        assert.deepEqual([KEY, BUNDLE, "/opt/new"].map(onHost), ["two", undefined, ""]);
        assert.equal(world.sim.getHost("w1").files.mode(KEY), 0o600);
        assert.equal(world.sim.getHost("w1").units.daemon?.invocationId, running, "k0s runs on");

        await TestCluster.providerFor("w1").delete(id, later);
        assert.deepEqual([KEY, "/opt/new"].map(onHost), [undefined, undefined]);
        assert.equal(world.sim.getHost("w1").files.exists("/etc/app"), false);
        world.sim.assertInvariants(/not a pulumi-mke program/);
    });

    it("never take the place of a file that was there, and leave one with the same content as it is", async () => {
        world = await TestCluster.start([]);
        const { files } = world.sim.getHost("w1");
        files.write(KEY, "theirs", 0o644);
        const refused = world.create("w1", { files: { [KEY]: { content: "ours" } } });
        await assert.rejects(refused, (error: Error & { id?: string }) => {
            assert.match(error.message, /did not create\s+\/etc\/app\/key\n[^]*Nothing was changed/);
            assert.equal(error.id, undefined);
            return true;
        });
        newRun();
        assert.deepEqual([onHost(KEY), files.exists("/etc/pulumi-mke")], ["theirs", false]);
        const { id, outs } = await world.create("w1", { files: { [KEY]: { content: "theirs" } } });
        await TestCluster.providerFor("w1").delete(id, outs);
        assert.deepEqual([onHost(KEY), files.mode(KEY)], ["theirs", 0o644]);
    });

    it("are drift where somebody changed or removed them, and come back with the next update", async () => {
        world = await TestCluster.start([]);
        const given = { files: { [KEY]: { content: "one" }, "/opt/b": { content: "b" } } };
        const { id, outs } = await world.create("w1", given);
        assert.deepEqual((await world.refresh("w1", { id, outs }))["drift"], []);
        world.sim.getHost("w1").files.write(KEY, "two");
        world.sim.getHost("w1").files.remove("/opt/b");
        const drifted = await world.refresh("w1", { id, outs });
        assert.deepEqual(
            drifted["drift"],
            [KEY, "/opt/b"].map((path) => `file ${path} differs from the program`),
        );
        const repaired = await world.update("w1", id, drifted, given);
        assert.deepEqual([KEY, "/opt/b"].map(onHost), ["one", "b"]);
        world.sim.getHost("w1").files.setOwner(KEY, { user: "root", group: "root", mode: 0o644 });
        const opened = await world.refresh("w1", { id, outs: repaired });
        assert.deepEqual(opened["drift"], [`file ${KEY} differs from the program`]);
        await world.update("w1", id, opened, given);
        assert.equal(world.sim.getHost("w1").files.mode(KEY), 0o600);
        assert.deepEqual((await world.refresh("w1", { id, outs: repaired }))["drift"], []);
    });

    it("may be what k0sConfig names, for a user that k0s makes, in a join as in an update", async () => {
        world = await TestCluster.start([]);
        const given = (path: string): RawObject => ({
            files: { [path]: { content: keyFileWith("identity"), mode: "0400", owner: "kube-apiserver" } },
            k0sConfig: { spec: { api: { extraArgs: { "encryption-provider-config": path } } } },
        });
        const { files } = world.sim.getHost("c2");
        const { id, outs } = await world.create("c2", given("/var/lib/k0s/encryption.cfg"));
        const owner = { user: "kube-apiserver", group: "root", mode: 0o400 };
        assert.deepEqual(files.owner("/var/lib/k0s/encryption.cfg"), owner);
        await world.update("c2", id, outs, given("/etc/k0s/encryption.yaml"));
        assert.deepEqual(files.owner("/etc/k0s/encryption.yaml"), owner);
        assert.equal(files.exists("/var/lib/k0s/encryption.cfg"), false);
        // One of two controllers was restarted.
        world.sim.assertInvariants(/quorum/);
    });

    it("reach an adopted node only once the program changes them", async () => {
        world = await TestCluster.start(["w1"]);
        const { id, outs } = await world.create("w1", { files: { [KEY]: { content: "one" } } });
        assert.equal(onHost(KEY), undefined);
        assert.deepEqual((await world.refresh("w1", { id, outs }))["drift"], [
            `not repaired by up: the node was adopted as it was, and keeps its own values instead of the program's: ${KEY}. ` +
                "To apply a file, write the program's content to that path on the host. To keep it, put the host's content into the program.",
        ]);
        const changed = { files: { [KEY]: { content: "two" } } };
        const lines = await captureLog(() => world.update("w1", id, outs, changed));
        assert.equal(onHost(KEY), "two");
        assert.ok(
            lines.some((line) => /copying files … 1 file after/.test(line)),
            lines.join("\n"),
        );
    });
});
