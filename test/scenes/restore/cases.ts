import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { BACKUP_DIRECTORY } from "../../../provider/stages/membership/backup-archive";
import { K0S_VERSION } from "../../world/sim";
import { fakeK0sBinary, versionOfBinary } from "../../world/sim/model/k0s-binary";
import { publishRelease } from "../../world/sim/release";
import { differences } from "../../world/engine/convergence";
import { isScript } from "../../world/engine/events";
import type { BootstrapFixture, BootstrapUpOptions } from "../../world/engine/bootstrap-fixture";
import { DROP_IN, LEGACY_DROP_IN } from "../../world/support/upgrade";
import { KEY_CASES } from "./key-cases";
import type { Recovery, RestoreCase } from "./recovery";
import { confirmingNewMachines } from "../../world/support/new-machines";

const THREE = ["c1", "c2", "c3"];
const VOLUME = "/srv/volume/file";
const WITH_WORKER = { workers: ["w1"] };
const IMAGES = "/var/lib/k0s/images";
const BUNDLE_DIRECTORY = "/var/lib/pulumi-mke/backups/bundles";

const bundleOf = (version: string) => ({ [`${IMAGES}/bundle.tar`]: { content: version } });

/** Bootstraps c1 at the first version and upgrades it to the second, each with its own bundle at the same path. */
async function upgradeWithBundle(
    site: BootstrapFixture,
    versions: readonly [string, string],
    options: BootstrapUpOptions = {},
): Promise<void> {
    for (const version of versions) {
        publishRelease(site.sim, version);
        await site.up(["c1"], { ...options, upgrade: "in-place", k0s: { version }, files: bundleOf(version) });
    }
}

/** Returns whether the worker was reset. */
async function undoUpgrade(
    site: BootstrapFixture,
    recovery: Recovery,
    [from, to]: readonly [string, string],
): Promise<boolean> {
    const { sim } = site;
    const at = (version: string): BootstrapUpOptions => ({
        ...WITH_WORKER,
        upgrade: "in-place",
        k0s: { version },
        files: bundleOf(version),
    });
    for (const version of [from, to]) publishRelease(sim, version);
    await site.up(["c1"], at(from));
    sim.getHost("w1").files.write(VOLUME, "data");
    await site.up(["c1"], at(to));
    recovery.fetchBackup();
    sim.getHost("c1").stopService();
    await site.wait();

    const attempt = { hosts: ["c1", "w1"], on: "c1" };
    const k0sBinary = recovery.folder.file("k0s");
    await recovery.assertRefused({ ...attempt, k0sBinary }, /k0s cannot be read/);
    writeFileSync(k0sBinary, fakeK0sBinary(to));
    await recovery.assertRefused({ ...attempt, k0sBinary }, /k0s is not k0s v1/);
    const unavailable = { k0s: { downloadUrl: "https://mirror.invalid/k0s" } };
    await assert.rejects(recovery.restore({ ...attempt, controllers: unavailable }), /downloading/);
    assert.notEqual(sim.getHost("c1").units.installed, undefined, "the survivor was fenced before k0s was staged");

    const since = sim.events.length;
    // The program still has the new version's bundle, at the old one's path.
    await recovery.restore({ ...attempt, controllers: { files: bundleOf(to) } });
    const { files: restored } = sim.getHost("c1");
    assert.deepEqual(
        restored.list(IMAGES).map((name) => restored.text(`${IMAGES}/${name}`)),
        [to, from],
    );
    await site.refresh();
    await site.up(["c1", "c2"], at(from));
    assert.deepEqual(differences(sim, ["c1", "c2", "w1"]), []);
    for (const name of ["c1", "w1"]) {
        const { files } = sim.getHost(name);
        assert.deepEqual(
            [versionOfBinary(files.read("/usr/local/bin/k0s")), files.list("/usr/local/bin")],
            [from, ["k0s"]],
        );
    }
    assert.deepEqual([restored.list(IMAGES), restored.text(`${IMAGES}/bundle.tar`)], [["bundle.tar"], from]);
    assert.equal(sim.getHost("w1").files.text(VOLUME), "data");
    return sim.events.slice(since).some(({ host, detail }) => host === "w1" && detail === "reset");
}

export const RESTORE_CASES: readonly RestoreCase[] = [
    {
        title: "is refused while etcd has quorum, whichever data directory the backup or the file names",
        async play(site, recovery) {
            const { sim } = site;
            await site.up(["c1"], { dataDir: "/data/k0s" });
            recovery.fetchBackup();
            for (const name of ["c2", "c3"]) sim.addJoinedNode(name, "controller+worker");
            await recovery.assertRefused(
                { hosts: THREE, on: "c4", controllers: { dataDir: "/typo" } },
                /directories that k0s uses differ[^]*dataDir is \/data\/k0s/,
            );
            sim.getHost("c1").powerOff();
            await site.wait();
            await recovery.assertRefused(
                { hosts: THREE, on: "c4", gone: ["c1"] },
                /etcd has quorum on 10.91.0.12, 10.91.0.13/,
            );
        },
    },
    {
        title: "is refused until a running controller whose etcd does not respond is stopped",
        async play(site, recovery) {
            const { sim } = site;
            await site.up(["c1"]);
            recovery.fetchBackup();
            sim.getHost("c1").hangEtcd();
            for (const name of ["c2", "c3"]) sim.getHost(name).powerOff();
            const attempt = { hosts: THREE, on: "c4", gone: ["c2", "c3"] };
            await recovery.assertRefused(attempt, /cannot be asked may have quorum[^]*10.91.0.11/);
            sim.getHost("c1").stopService();
            await site.wait();
            await recovery.restore(attempt);
        },
    },
    ...(["intact", "damaged", "gone"] as const).map((fate) => ({
        title: `looks on the other controllers for the bundle of an upgrade's backup, which is ${fate} @long`,
        async play(site: BootstrapFixture, recovery: Recovery) {
            const { sim } = site;
            const [from, to] = [K0S_VERSION, "v1.36.4+k0s.0"];
            await upgradeWithBundle(site, [from, to]);
            recovery.fetchBackup();
            const c1 = sim.getHost("c1");
            const [copy] = c1.files.list(BUNDLE_DIRECTORY);
            if (fate === "damaged") c1.files.write(`${BUNDLE_DIRECTORY}/${copy}`, to);
            if (fate === "gone") c1.powerOff();
            else c1.stopService();
            await site.wait();

            const gone = fate === "gone" ? ["c1"] : [];
            const warnings = await recovery.restore({ hosts: ["c1"], on: "c4", gone });

            assert.deepEqual(
                [sim.getHost("c4").files.text(`${IMAGES}/bundle.tar`), warnings.includes(`omits ${IMAGES}/bundle.tar`)],
                fate === "intact" ? [from, false] : [undefined, true],
            );
        },
    })),
    {
        title: "refuses before any change if the backup's bundle would overwrite a user's file @long",
        async play(site, recovery) {
            const { sim } = site;
            await upgradeWithBundle(site, [K0S_VERSION, "v1.36.4+k0s.0"]);
            recovery.fetchBackup();
            sim.getHost("c1").stopService();
            await site.wait();
            const { files } = sim.getHost("c4");
            files.write(`${IMAGES}/bundle.tar`, "another bundle");

            const attempt = { hosts: ["c1"], on: "c4" };
            await recovery.assertRefused(
                attempt,
                /would overwrite files that pulumi-mke did not create\s+\S+bundle.tar/,
            );

            files.write(`${IMAGES}/bundle.tar`, K0S_VERSION);
            await recovery.restore(attempt);
        },
    },
    ...(["a worker that is not upgraded yet", "the directory of the archive"] as const).map((place) => ({
        title: `takes the bundle of an upgrade's backup from ${place} if its controller is lost @long`,
        async play(site: BootstrapFixture, recovery: Recovery) {
            const { sim } = site;
            const [from, to] = [K0S_VERSION, "v1.36.4+k0s.0"];
            const isLocal = place === "the directory of the archive";
            const pool = { k0s: { version: from }, files: isLocal ? {} : bundleOf(from) };
            await upgradeWithBundle(site, [from, to], { ...WITH_WORKER, pool });
            recovery.fetchBackup();
            const c1 = sim.getHost("c1");
            mkdirSync(recovery.folder.file("bundles"));
            const [copy] = c1.files.list(BUNDLE_DIRECTORY);
            writeFileSync(recovery.folder.file(`bundles/${copy}`), isLocal ? from : "damaged");
            c1.powerOff();
            await site.wait();

            const attempt = { hosts: ["c1", "w1"], on: "c4", gone: ["c1"] };
            assert.doesNotMatch(await recovery.restore(attempt), /omits/);
            assert.equal(sim.getHost("c4").files.text(`${IMAGES}/bundle.tar`), from);

            // Only the workers remain, so the copy is not downloaded again.
            const since = sim.events.length;
            await recovery.restore(attempt);
            assert.deepEqual(sim.events.slice(since).filter(isScript("file-size")), []);
        },
    })),
    {
        title: "undoes a patch upgrade, and reverts the worker's k0s in place @long",
        async play(site, recovery) {
            assert.equal(await undoUpgrade(site, recovery, [K0S_VERSION, "v1.36.4+k0s.0"]), false);
        },
    },
    {
        title: "undoes a minor upgrade, and resets the worker so that one up joins it again",
        async play(site, recovery) {
            assert.equal(await undoUpgrade(site, recovery, ["v1.35.4+k0s.0", K0S_VERSION]), true);
        },
    },
    ...(
        [
            ["patch", K0S_VERSION, "v1.36.4+k0s.0"],
            ["minor", "v1.35.4+k0s.0", K0S_VERSION],
        ] as const
    ).map(([kind, from, to]) => ({
        title: `undoes a ${kind} upgrade on a new machine, whose address the worker's state lacks @long`,
        async play(site: BootstrapFixture, recovery: Recovery) {
            const at = (version: string) => ({ ...WITH_WORKER, upgrade: "in-place", k0s: { version } }) as const;
            for (const version of [from, to]) {
                publishRelease(site.sim, version);
                await site.up(["c1"], at(version));
            }
            recovery.fetchBackup();
            site.sim.getHost("c1").stopService();
            await site.wait();
            await recovery.restore({ hosts: ["c1", "w1"], on: "c4" });
            await site.refresh();
            await site.up(["c4"], at(from));
            assert.deepEqual(differences(site.sim, ["c4", "w1"]), []);
        },
    })),
    {
        title: "is followed by one up if the workers were reinstalled too, with or without --gone @long",
        async play(site, recovery) {
            const [hosts, program] = [["c1", "c2", "w1", "w2"], { workers: ["w1", "w2"] }];
            await site.up(["c1"], program);
            await site.up(["c1", "c2"], program);
            recovery.fetchBackup();
            for (const name of hosts) site.sim.getHost(name).replaceWithBlankMachine();
            await site.wait();
            assert.equal(await recovery.restore({ hosts, on: "c1", gone: ["w1"] }), "");
            await confirmingNewMachines(
                hosts.map((name) => site.sim.getHost(name)),
                async () => {
                    await site.refresh();
                    await site.up(["c1", "c2"], program);
                },
            );
            assert.deepEqual(differences(site.sim, hosts), []);
        },
    },
    {
        title: "works on another tool's first controller, which its adoption has sealed @long",
        async play(site, recovery) {
            const { sim } = site;
            sim.bootstrapController("c1");
            sim.addJoinedNode("c2", "controller+worker");
            await site.up(["c1", "c2"], { bootstrap: false });
            assert.equal(sim.getHost("c1").units.installed?.flag("token-file"), "/etc/k0s/k0stoken");
            await site.up(THREE, { bootstrap: false });
            const holder = THREE.find((name) => sim.getHost(name).files.list(BACKUP_DIRECTORY).length > 0);
            recovery.fetchBackup(holder);
            for (const name of THREE) sim.getHost(name).stopService();
            await site.wait();
            await recovery.restore({ hosts: THREE, on: "c1" });
            await site.refresh();
            await site.up(THREE, { bootstrap: false });
            assert.deepEqual(differences(sim, THREE), []);
        },
    },
    {
        title: "is followed by one up that adopts the only controller under a new key",
        async play(site, recovery) {
            await site.up(["c1"]);
            recovery.fetchBackup();
            site.sim.getHost("c1").powerOff();
            await recovery.restore({ hosts: ["c1"], on: "c4", gone: ["c1"] });
            await site.up(["c4"]);
            assert.deepEqual(differences(site.sim, ["c4"]), []);
        },
    },
    {
        title: "refuses a lost controller as the external address, and moves the worker to a new one",
        async play(site, recovery) {
            const { sim } = site;
            const via = (name: string) => ({
                k0sConfig: { spec: { api: { externalAddress: sim.getHost(name).address } } },
            });
            await site.up(["c1"], { ...WITH_WORKER, ...via("c1") });
            recovery.fetchBackup();
            sim.getHost("c1").powerOff();
            await site.wait();
            const attempt = { hosts: ["c2", "w1"], on: "c2", gone: ["c1", "10.91.0.99"] };
            await recovery.assertRefused(attempt, /externalAddress is 10.91.0.11, a controller/);
            const warnings = await recovery.restore({ ...attempt, controllers: via("c2") });
            assert.match(warnings, /the backup has no Node for 10.91.0.21[^]*--gone 10.91.0.99 is neither/);
            assert.match(sim.getHost("w1").files.text("/var/lib/k0s/kubelet.conf") ?? "", /https:\/\/10.91.0.12:6443/);
        },
    },
    {
        title: "is refused if the target's disk is too small",
        async play(site, recovery) {
            await site.up(["c1"]);
            recovery.fetchBackup();
            site.sim.getHost("c1").powerOff();
            site.sim.addHost("c7", { address: "10.91.0.17", diskFreeMiB: 400 });
            const attempt = { hosts: ["c7"], on: "c7", gone: ["c1"], controllers: { preflight: { minDiskMiB: 1 } } };
            await recovery.assertRefused(
                attempt,
                /needs 513 MiB in \/var\/lib\/k0s on 10.91.0.17, and 400 MiB are free/,
            );
        },
    },
    {
        title: "validates the target's drop-ins with the flags that it inherits from the backup",
        async play(site, recovery) {
            const survivor = site.sim.getHost("c1");
            survivor.files.write(DROP_IN, "version = 1\n");
            await site.up(["c1"], { installFlags: ["--ignore-pre-flight-checks"] });
            recovery.fetchBackup();
            survivor.stopService();
            await site.wait();
            const attempt = { hosts: ["c1"], on: "c1" };
            const strict = { installFlags: ["--ignore-pre-flight-checks=false"] };
            await recovery.assertRefused({ ...attempt, controllers: strict }, /containerd 1 format/);
            await recovery.restore(attempt);
        },
    },
    {
        title: "refuses an invalid drop-in in `files` before it resets a target that has a managed file at that path",
        async play(site, recovery) {
            await site.up(["c1"], { files: { [DROP_IN]: { content: "version = 3\n" } } });
            recovery.fetchBackup();
            site.sim.getHost("c1").stopService();
            await site.wait();
            const controllers = { files: { [DROP_IN]: { content: LEGACY_DROP_IN } } };
            await recovery.assertRefused({ hosts: ["c1"], on: "c1", controllers }, /containerd 1 format/);
        },
    },
    {
        title: "refuses a worker with an invalid drop-in before any change, and redirects the worker in a rerun",
        async play(site, recovery) {
            const { sim } = site;
            const [invalid, valid] = [sim.getHost("w1"), sim.getHost("w2")];
            const restoredServer = /https:\/\/10.91.0.12:6443/;
            await site.up(["c1"], { workers: ["w1", "w2"] });
            recovery.fetchBackup();
            sim.getHost("c1").powerOff();
            invalid.files.write(DROP_IN, LEGACY_DROP_IN);
            await site.wait();
            const { daemon } = invalid.units;
            const attempt = { hosts: ["c2", "w1", "w2"], on: "c2", gone: ["c1"] };
            await assert.rejects(recovery.restore(attempt), /runtime.toml is in containerd 1 format/);
            assert.deepEqual(sim.getHost("c2").files.list("/var/lib/k0s"), []);
            // Once the controller serves, the worker no longer holds up the others.
            await recovery.restore({ ...attempt, hosts: ["c2"] });
            await assert.rejects(recovery.restore(attempt), /runtime.toml is in containerd 1 format/);
            assert.ok(invalid.units.daemon === daemon, "k0s was stopped");
            assert.match(valid.files.text("/var/lib/k0s/kubelet.conf") ?? "", restoredServer);
            invalid.files.remove(DROP_IN);
            await recovery.restore(attempt);
            assert.match(invalid.files.text("/var/lib/k0s/kubelet.conf") ?? "", restoredServer);
        },
    },
    ...KEY_CASES,
    {
        title: "redirects a worker that was off during the restore, in the run that adds controllers again @long",
        async play(site, recovery) {
            const { sim } = site;
            await site.up(["c1"], WITH_WORKER);
            await site.up(["c1", "c2"], WITH_WORKER);
            recovery.fetchBackup();
            for (const name of ["c1", "c2", "w1"]) sim.getHost(name).powerOff();
            await recovery.restore({ hosts: ["c3", "w1"], on: "c3", gone: ["c1", "c2"] });
            sim.getHost("w1").powerOn();
            await site.wait();
            await site.refresh();
            await site.up(["c3", "c4"], WITH_WORKER);
            assert.deepEqual(differences(sim, ["c3", "c4", "w1"]), []);
        },
    },
];
