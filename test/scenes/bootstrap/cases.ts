import assert from "node:assert/strict";
import { parse } from "yaml";
import { apiAccessOf } from "../../../provider/adapters/k0s/api-address";
import { releaseUrls } from "../../../provider/model/versions/release";
import { K0S_VERSION } from "../../world/sim";
import { fakeK0sBinary } from "../../world/sim/model/k0s-binary";
import { publishRelease } from "../../world/sim/release";
import { BootstrapFixture, type BootstrapUpOptions, BOOTSTRAP_RESOURCE } from "../../world/engine/bootstrap-fixture";
import { isCommandStart, subscribe } from "../../world/engine/events";
import { DROP_IN, LEGACY_DROP_IN } from "../../world/support/upgrade";
import { BACKUP_CASES } from "./backup-cases";
import { type BootstrapCase, blockPeerPortOnStart, isStart, ONE, THREE, TWO } from "./case";
import { DEPENDENT_CASES } from "./dependent-cases";
import { JOINER_CASES } from "./joiner-cases";
import { ONCE_CASES } from "./once-cases";

const ON_HOST: BootstrapUpOptions = {
    environment: { HTTP_PROXY: "http://proxy" },
    files: { "/etc/app/key": { content: "k3y", owner: "kube-apiserver" } },
    hooks: { beforeAdd: ["touch /opt/before"], afterAdd: ["touch /opt/after"] },
};
const WRITTEN = ["/etc/app/key", "/etc/pulumi-mke/k0s.env"];

function accessOn({ sim }: BootstrapFixture, name: string): string {
    return apiAccessOf(parse(sim.getHost(name).files.text("/etc/k0s/k0s.yaml") ?? ""));
}

function existing({ sim }: BootstrapFixture, paths: readonly string[]): string[] {
    return paths.filter((path) => sim.getHost("c1").files.exists(path));
}

/** Kills a bootstrap at every `stride`th change, each time on new machines, and runs it again. */
async function killEverywhere(stride: number, between: (site: BootstrapFixture) => unknown): Promise<void> {
    for (let at = stride; ; at += stride) {
        const wasKilled = await BootstrapFixture.use(at, async (site) => {
            if (!(await site.upUntilKilled(ONE, (_, count) => count === at, ON_HOST))) return false;
            await between(site);
            assert.equal(await site.tryUp(ONE, ON_HOST), "", `killed at change ${at}`);
            site.assertCluster(ONE);
            assert.deepEqual(
                site.markerOn("c1")?.put?.files.filter((path) => WRITTEN.includes(path)),
                WRITTEN,
            );
            assert.deepEqual(existing(site, ["/opt/after"]), ["/opt/after"]);
            return true;
        });
        if (wasKilled) continue;
        assert.ok(at > 20, `a bootstrap made fewer than ${at} changes`);
        return;
    }
}

export const BOOTSTRAP_CASES: readonly BootstrapCase[] = [
    {
        title: "creates a load-balanced cluster, copying binaries outside the lock, and then has nothing to do",
        async play(site) {
            await site.up(THREE);
            site.assertCluster(THREE);
            assert.deepEqual(
                THREE.map((name) => accessOn(site, name)),
                THREE.map(() => "node-local"),
            );
            const onJoiners = site.sim.events.filter(
                ({ host, detail }) => host !== "c1" && /^(upload-finish|install-service)$/.test(detail),
            );
            assert.deepEqual(
                onJoiners.map(({ detail }) => detail),
                ["upload-finish", "upload-finish", "install-service", "install-service"],
            );
            const { changeCount: changes } = site;
            await site.refresh();
            await site.up(THREE);
            assert.equal(site.changeCount, changes);
        },
    },
    {
        title: "removes the binaries that it copied for joins that are then refused @long",
        async play(site) {
            blockPeerPortOnStart(site);
            assert.match(await site.tryUp(THREE), /2380/);
            assert.ok(site.sim.events.some(({ detail }) => detail === "upload-finish"));
            assert.deepEqual(
                ["c2", "c3"].flatMap((name) => site.sim.getHost(name).files.list("/usr/local/bin")),
                [],
            );
        },
    },
    {
        title: "uses an external address instead of node-local load balancing, also without kubelets @long",
        async play(site) {
            site.sim.addLoadBalancer("10.91.0.9", TWO);
            await site.up(TWO, {
                role: "controller",
                dataDir: "/data/k0s",
                k0sConfig: { spec: { api: { externalAddress: "10.91.0.9" } } },
            });
            site.assertCluster(TWO);
            assert.doesNotMatch(site.sim.getHost("c1").files.text("/etc/k0s/k0s.yaml") ?? "", /nodeLocal/);
        },
    },
    {
        title: "lets k0sConfig disable node-local load balancing @long",
        async play(site) {
            await site.up(ONE, { k0sConfig: { spec: { network: { nodeLocalLoadBalancing: { enabled: false } } } } });
            assert.equal(accessOn(site, "c1"), "controllers");
        },
    },
    {
        title: "destroys its cluster and creates another on the same hosts @long",
        async play(site) {
            await site.up(TWO, { ...ON_HOST, onDestroy: "reset" });
            await site.destroy();
            assert.deepEqual(existing(site, [...WRITTEN, "/usr/local/bin/k0s", "/etc/pulumi-mke"]), []);
            await site.up(TWO);
            assert.equal(site.sim.world.clusters[1]?.etcd.voters.length, 2);
        },
    },
    {
        title: "rejects a release with the wrong checksum, and destroy cleans the host",
        async play(site) {
            site.sim.world.downloads.set(releaseUrls(K0S_VERSION, "amd64").binary, fakeK0sBinary("v1.36.0+k0s.0"));
            assert.match(await site.tryUp(ONE, ON_HOST), /sha256 of the download/);
            assert.deepEqual(existing(site, [...WRITTEN, "/usr/local/bin/k0s"]), ["/etc/app/key"]);
            await site.destroy();
            assert.deepEqual(existing(site, [...WRITTEN, "/etc/pulumi-mke"]), []);
        },
    },
    {
        title: "refuses a host with a drop-in that k0s rejects, before it issues a ticket",
        async play(site) {
            site.sim.getHost("c1").files.write(DROP_IN, LEGACY_DROP_IN);
            assert.match(await site.tryUp(ONE), /containerd 1 format[^]*Nothing was changed/);
            assert.equal(site.changeCount, 0);
            // Without a kubelet, k0s reads no drop-in.
            await site.up(ONE, { role: "controller" });
        },
    },
    {
        title: "refuses a drop-in that appears after the ticket, unless `hooks.beforeAdd` corrects it",
        async play(site) {
            const { files, units } = site.sim.getHost("c1");
            const hooks = { beforeAdd: ["echo prepare"] };
            await site.up(ONE, { only: [BOOTSTRAP_RESOURCE] });
            files.write(DROP_IN, LEGACY_DROP_IN);
            const { changeCount: changes } = site;
            assert.match(await site.tryUp(ONE), /next start\n.*containerd 1 format/);
            assert.equal(site.changeCount, changes);
            assert.match(await site.tryUp(ONE, { hooks }), /next start\n.*containerd 1 format/);
            assert.equal(units.installed, undefined);
            subscribe(site.sim, (event) => isCommandStart("echo prepare")(event) && files.remove(DROP_IN));
            await site.up(ONE, { hooks });
        },
    },
    {
        title: "accepts a drop-in with a syntax error that k0s 1.35 may tolerate",
        async play(site) {
            const version = "v1.35.4+k0s.0";
            publishRelease(site.sim, version);
            site.sim.getHost("c1").files.write(DROP_IN, "level = info\n");
            await site.up(ONE, { k0s: { version } });
            assert.equal(site.clustersCreated, 1);
        },
    },
    {
        title: "resumes with corrected inputs after k0s failed to start @long",
        async play(site) {
            site.sim.addHost("c7", { address: "10.91.0.17", cgroup: 1 });
            assert.match(await site.tryUp(["c7"]), /cgroup v2 is required/);
            assert.equal(site.changeCount, 0);
            const flag = "--ignore-pre-flight-checks";
            const unprepared = { preflight: { cgroupV2: false }, installFlags: [flag] };
            assert.match(await site.tryUp(["c7"], unprepared), /failCgroupV1: false.*"default"/);
            assert.equal(site.changeCount, 0);
            const workerProfiles = [{ name: "default", values: { failCgroupV1: false } }];
            const k0sConfig = { spec: { workerProfiles, network: { podCIDR: "fd10::/108" } } };
            const inputs = { ...unprepared, k0sConfig: { spec: { workerProfiles } } };
            assert.match(await site.tryUp(["c7"], { ...inputs, k0sConfig }), /k0s does not stay up/);
            await site.up(["c7"], { ...inputs, installFlags: [flag, "--debug"] });
            site.assertCluster(["c7"]);
            assert.ok(site.sim.getHost("c7").units.installed?.args.includes("--debug"));
        },
    },
    {
        title: "keeps the etcd data of an unfinished bootstrap through a destroy, and finishes it with new inputs",
        async play(site) {
            assert.ok(await site.upUntilKilled(ONE, isStart, ON_HOST));
            await site.wait();
            await site.destroy();
            await site.up(ONE, { installFlags: ["--debug"] });
            site.assertCluster(ONE);
            assert.ok(site.sim.getHost("c1").units.installed?.args.includes("--debug"));
            assert.deepEqual(existing(site, WRITTEN), []);
        },
    },
    ...ONCE_CASES,
    ...DEPENDENT_CASES,
    ...BACKUP_CASES,
    ...JOINER_CASES,
    { title: "resumes after a kill at any change @long", play: () => killEverywhere(1, () => undefined) },
    {
        title: "resumes after a kill at every third change, a reboot and the loss of the state @long",
        play: () =>
            killEverywhere(3, (site) => {
                site.stack.state.clear();
                site.sim.getHost("c1").powerOff();
                site.sim.getHost("c1").powerOn();
                return site.wait();
            }),
    },
    ...Object.entries({ "as k0s starts": isStart, "in its last hook": isCommandStart("echo joined") }).map(
        ([when, shouldKill]): BootstrapCase => ({
            title: `removes a flag that the program has dropped since a kill ${when}`,
            async play(site) {
                const hooks = { afterAdd: ["echo joined"] };
                assert.ok(await site.upUntilKilled(ONE, shouldKill, { hooks, installFlags: ["--debug"] }));
                await site.wait();
                await site.up(ONE, { hooks });
                site.assertCluster(ONE);
                assert.doesNotMatch(String(site.sim.getHost("c1").units.installed?.args), /--debug/);
            },
        }),
    ),
];
