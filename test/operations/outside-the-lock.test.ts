import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "mocha";
import { CONTROL_PLANE_LEASE } from "../../provider/lock";
import type { RawObject } from "../../provider/model/raw-object";
import { RESOURCES, type SimEvent } from "../world/sim";
import { useShortLockRelease, runUntilKilled, TestCluster, withStoredTimeouts } from "../world/support/test-cluster";
import { controller, newRun } from "../world/support/provider";

const NAMES = ["c2", "c3"];
const IMAGES = "/var/lib/k0s/images";

describe("what the control plane's lock covers", function () {
    this.timeout("2m");
    let world: TestCluster;
    afterEach(() => world.close());
    useShortLockRelease();

    const locksOf = (name: string): string[] =>
        world.sim.cluster.store
            .list(RESOURCES.leases, "kube-system")
            .filter(({ spec }) => String(spec?.["holderIdentity"]).includes(`/stack/${name}/`))
            .map(({ metadata }) => metadata.name);

    /** For each matching event on a host, the host and the locks that its operation holds. */
    function watchLocks(matches: (event: SimEvent) => boolean): string[][] {
        const seen: string[][] = [];
        world.sim.onEvent((event) => {
            if (event.host !== undefined && matches(event)) seen.push([event.host, ...locksOf(event.host)]);
        });
        return seen;
    }

    describe("copying image bundles to controllers that join together", () => {
        let folder: string;
        let files: RawObject;
        const isBundleCopy = ({ kind, detail }: SimEvent): boolean => kind === "stream" && detail.includes(IMAGES);
        const joinBoth = (more: RawObject = {}): Promise<unknown>[] =>
            NAMES.map((name) => world.create(name, { files, ...more }));

        beforeEach(async () => {
            world = await TestCluster.start([]);
            folder = mkdtempSync(join(tmpdir(), "bundle-"));
            writeFileSync(join(folder, "bundle.tar"), "images");
            files = { [`${IMAGES}/bundle.tar`]: { source: join(folder, "bundle.tar") } };
        });
        afterEach(() => rmSync(folder, { recursive: true }));

        it("copies each bundle once, before the lock, and moves it into place", async () => {
            const copies = watchLocks(isBundleCopy);
            await Promise.all(joinBoth());
            assert.deepEqual(copies.sort(), [["c2"], ["c3"]]);
            for (const { files: disk } of NAMES.map((name) => world.sim.getHost(name)))
                assert.deepEqual([disk.list(IMAGES), disk.text(`${IMAGES}/bundle.tar`)], [["bundle.tar"], "images"]);
        });

        it("waits for the lock if the copy would make the join fail minDiskMiB", async () => {
            const copies = watchLocks(isBundleCopy);
            await Promise.all(joinBoth({ preflight: { os: false, minDiskMiB: 100_000 } }));
            assert.deepEqual(
                copies.sort(),
                NAMES.map((name) => [name, CONTROL_PLANE_LEASE]),
            );
        });

        it("replaces a damaged copy that an earlier run left", async () => {
            const disk = world.sim.getHost("c2").files;
            disk.write(`${IMAGES}/.pulumi-mke-partial/bundle.tar`, "damaged", 0o600);
            await world.create("c2", { files });
            assert.deepEqual([disk.list(IMAGES), disk.text(`${IMAGES}/bundle.tar`)], [["bundle.tar"], "images"]);
        });

        it("leaves nothing on the hosts if their joins are refused", async () => {
            for (const name of NAMES) world.sim.getHost(name).files.write("/etc/theirs", "theirs", 0o644);
            const copies = watchLocks(isBundleCopy);
            const joins = joinBoth({ files: { ...files, "/etc/theirs": { content: "ours" } } });
            await Promise.all(joins.map((one) => assert.rejects(one, /would overwrite files/)));
            assert.ok(copies.length > 0);
            for (const name of NAMES) assert.equal(world.sim.getHost(name).files.exists("/var/lib/k0s"), false, name);
        });
    });

    describe("resetting a controller while another one waits to leave", () => {
        const isReset = ({ kind, detail }: SimEvent): boolean => kind === "program" && detail === "reset";

        async function adopt(): Promise<(timeouts?: RawObject) => Promise<unknown>> {
            world = await TestCluster.start(NAMES);
            const stored = await Promise.all(NAMES.map((name) => world.create(name)));
            return async (timeouts = {}) => {
                newRun();
                const removals = stored.map(({ id, outs }) =>
                    controller.delete(id, withStoredTimeouts(outs, timeouts)),
                );
                await Promise.allSettled(removals);
                return Promise.all(removals);
            };
        }

        function assertRemoved(): void {
            assert.deepEqual(
                world.sim.members().map(({ name }) => name),
                ["c1"],
            );
            for (const { files } of NAMES.map((name) => world.sim.getHost(name)))
                assert.deepEqual([files.exists("/var/lib/k0s/pki"), files.exists("/etc/pulumi-mke")], [false, false]);
        }

        it("holds the control plane's lock until the host is reset", async () => {
            const removeBoth = await adopt();
            const resets = watchLocks(isReset);
            await removeBoth();
            assert.deepEqual(
                resets.sort(),
                NAMES.map((name) => [name, CONTROL_PLANE_LEASE]),
            );
            assertRemoved();
            assert.deepEqual(NAMES.flatMap(locksOf), []);
        });

        it("finishes both removals after a kill during the reset", async () => {
            const removeBoth = await adopt();
            world.sim.onEvent((event) => isReset(event) && world.sim.setBastionBlocked(true));
            assert.ok((await runUntilKilled(world, () => removeBoth({ connect: 1, api: 3 }))) instanceof Error);
            await removeBoth();
            assertRemoved();
        });
    });
});
