/** What the first controller does for the nodes that wait for it (safety.md 28). */
import assert from "node:assert/strict";
import { K0S_VERSION } from "../../world/sim";
import { publishRelease } from "../../world/sim/release";
import type { BootstrapFixture, BootstrapUpOptions } from "../../world/engine/bootstrap-fixture";
import {
    DROP_IN,
    isRestart,
    LEGACY_DROP_IN,
    runningVersion,
    upgradeLeftovers,
    upgradeTo,
} from "../../world/support/upgrade";
import { blockPeerPortOnStart, type BootstrapCase, ONE, THREE, TWO } from "./case";

const PREVIOUS = "v1.35.2+k0s.0";
const WORKERS = ["w1", "w2"];
const UPGRADE = { workers: WORKERS, upgrade: "in-place" } as const;

async function onPrevious(
    site: BootstrapFixture,
    controllers: readonly string[],
    more: BootstrapUpOptions = {},
): Promise<void> {
    publishRelease(site.sim, PREVIOUS);
    await site.up(controllers, { workers: WORKERS, k0s: { version: PREVIOUS }, ...more });
}

/** The hosts that ran this script during the action: before and after the first event that matches `milestone`. */
async function around(
    { sim }: BootstrapFixture,
    script: string,
    milestone: typeof isRestart,
    action: () => Promise<unknown>,
) {
    const since = sim.events.length;
    await action();
    // Removals also move backups.
    const events = sim.events.slice(since).filter(({ values }) => values?.["FILE"]?.endsWith(".tar.gz") !== true);
    const at = events.findIndex(milestone);
    assert.notEqual(at, -1);
    const hosts = (some: typeof events) =>
        [...new Set(some.filter(({ detail }) => detail === script).map(({ host }) => host))].sort();
    return [hosts(events.slice(0, at)), hosts(events.slice(at))];
}

const versions = ({ sim }: BootstrapFixture, names: readonly string[]) =>
    names.map((name) => runningVersion(sim.getHost(name)));

export const DEPENDENT_CASES: readonly BootstrapCase[] = [
    {
        title: "copies k0s to all hosts before the second controller starts, in a bootstrap and in a replacement @long",
        async play(site) {
            const writesOn =
                (hosts: readonly string[]): typeof isRestart =>
                ({ detail, host = "" }) =>
                    detail === "write-file" && hosts.includes(host);
            assert.deepEqual(
                await around(site, "upload-finish", writesOn(["c2", "c3"]), () => site.up(THREE, { workers: WORKERS })),
                [["c2", "c3", "w1", "w2"], []],
            );
            const successors = ["c4", "c5", "c6"];
            const firstIsDone: typeof isRestart = ({ detail, values }) =>
                detail === "backup" && JSON.stringify(values).includes("after-add");
            assert.deepEqual(
                await around(site, "upload-finish", firstIsDone, () =>
                    site.up(successors, { keys: THREE, workers: WORKERS }),
                ),
                [successors, []],
            );
            assert.deepEqual(upgradeLeftovers(site.sim), []);
        },
    },
    {
        title: "removes the workers' binaries if a controller cannot join",
        async play(site) {
            blockPeerPortOnStart(site);
            assert.match(await site.tryUp(TWO, { workers: WORKERS }), /2380/);
            assert.ok(site.sim.events.some(({ detail, host }) => detail === "upload-finish" && host === "w1"));
            assert.deepEqual(upgradeLeftovers(site.sim), []);
        },
    },
    {
        title: "refuses an upgrade for a worker's host before changing anything, then stages all binaries before the first restart",
        async play(site) {
            await onPrevious(site, TWO);
            const { changeCount: changes, sim } = site;
            sim.getHost("w2").files.write(DROP_IN, LEGACY_DROP_IN);
            assert.match(await site.tryUp(TWO, UPGRADE), /10\.91\.0\.22.*containerd 1 format/s);
            assert.equal(site.changeCount, changes);

            sim.getHost("w2").files.write(DROP_IN, "version = 3\n");
            assert.deepEqual(await around(site, "upload-finish", isRestart, () => site.up(TWO, UPGRADE)), [
                ["c2", "w1", "w2"],
                [],
            ]);
            assert.deepEqual(versions(site, [...TWO, ...WORKERS]), Array(4).fill(K0S_VERSION));
            assert.deepEqual(upgradeLeftovers(sim), []);
        },
    },
    {
        title: "refuses a pool's wrong binary before any restart, and upgrades without a pool that keeps its version @long",
        async play(site) {
            await onPrevious(site, ONE);
            const { k0s } = upgradeTo(site.sim, PREVIOUS);
            const pool = { k0s: { ...k0s, version: K0S_VERSION } };
            assert.match(await site.tryUp(ONE, { ...UPGRADE, pool }), /the new binary is k0s v1\.35/);
            assert.deepEqual(site.sim.events.filter(isRestart), []);

            site.sim.getHost("w2").files.write(DROP_IN, LEGACY_DROP_IN);
            await site.up(ONE, { ...UPGRADE, pool: { k0s } });
            assert.deepEqual(versions(site, ["c1", "w2"]), [K0S_VERSION, PREVIOUS]);
        },
    },
    {
        title: "removes the staged binaries of a refused upgrade with the nodes",
        async play(site) {
            await onPrevious(site, ONE, { onDestroy: "reset" });
            const pool = upgradeTo(site.sim, K0S_VERSION);
            const k0s = { ...upgradeTo(site.sim, PREVIOUS).k0s, version: K0S_VERSION };
            assert.match(await site.tryUp(ONE, { ...UPGRADE, k0s, pool }), /the new binary is k0s v1\.35/);
            assert.equal(upgradeLeftovers(site.sim).length, WORKERS.length);
            await site.destroy();
            assert.deepEqual(upgradeLeftovers(site.sim), []);
        },
    },
    {
        title: "checks the drop-ins that a pool is about to get, not those that it replaces @long",
        async play(site) {
            const withDropIn = (content: string) => ({ pool: { files: { [DROP_IN]: { content } } } });
            await onPrevious(site, ONE, withDropIn(LEGACY_DROP_IN));
            assert.match(await site.tryUp(ONE, { ...UPGRADE, ...withDropIn(LEGACY_DROP_IN) }), /containerd 1 format/);
            assert.deepEqual(site.sim.events.filter(isRestart), []);
            await site.up(ONE, { ...UPGRADE, ...withDropIn("version = 3\n") });
            assert.deepEqual(versions(site, WORKERS), [K0S_VERSION, K0S_VERSION]);
        },
    },
    {
        title: "upgrades the controllers although one worker is down and another cannot receive the binary @long",
        async play(site) {
            await onPrevious(site, ONE);
            site.sim.getHost("w1").powerOff();
            site.sim.getHost("w2").failingScripts.set("upload-begin", "No space left on device");
            assert.match(await site.tryUp(ONE, UPGRADE), /No space left/);
            assert.deepEqual(versions(site, ["c1", "w2"]), [K0S_VERSION, PREVIOUS]);
        },
    },
];
