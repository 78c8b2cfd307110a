// @sampled
/** The cluster reaches its API through something that only the old controllers provide, and all of them are replaced. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { BALANCER_ADDRESS, type Scene, type SceneStart } from "../../world/engine/scene";
import { namesIn, type SceneProgram } from "../../world/engine/scene-program";
import { RESOURCES, type Simulation } from "../../world/sim";
import { Manifests } from "../../world/sim/k0s/manifests";
import { syncSystemPods } from "../../world/sim/k0s/system-pods";

type Edit = Partial<SceneProgram>;

const START: SceneStart = { plain: true, balancer: "nlb", cp: "c1 c2 c3", pools: { pool: "w1" } };
const NEW_HOSTS = { cp: "c1=c4 c2=c5 c3=c6" };
const NEW_NAMES = { cp: "c4 c5 c6" };
const C1 = "10.93.0.11";
const VIRTUAL_IP = "10.93.0.100";
const ACCEPTED = { allowStrandedWorkers: true };
const PINNED = /the address of 10.93.0.11 is the only API endpoint of DaemonSet cilium \(KUBERNETES_SERVICE_HOST\)/;
const UNCLAIMED =
    /it stays in the cluster, because .*\s+it holds .*, and no controller that stays \(.*\) is set up to claim/;

function everySecond(sim: Simulation, action: () => void): void {
    action();
    sim.world.clock.after(1, () => everySecond(sim, action));
}

/** `pulumi up` with its preview. */
async function deploy(scene: Scene, edit: Edit): Promise<string> {
    assert.equal(await scene.preview(edit), "");
    return scene.tryUp(edit);
}

async function assertReplaces(scene: Scene, edit: Edit): Promise<void> {
    assert.equal(await deploy(scene, edit), "");
    assert.deepEqual(scene.erased.sort(), ["c1", "c2", "c3"]);
}

async function assertKeepsC1(scene: Scene, edit: Edit, reason: RegExp): Promise<string> {
    const error = await deploy(scene, edit);
    assert.match(error, reason);
    assert.ok(scene.usable.includes("c1"));
    return error;
}

function pointCni({ sim: { cluster } }: Scene, value: string): void {
    const containers = [{ name: "agent", env: [{ name: "KUBERNETES_SERVICE_HOST", value }] }];
    const spec = { template: { spec: { tolerations: [{ operator: "Exists" }], containers } } };
    const isNew = cluster.store.get(RESOURCES.daemonSets, "cilium", "kube-system") === undefined;
    if (!isNew) {
        cluster.store.update(RESOURCES.daemonSets, "cilium", (set) => (set.spec = spec), "kube-system");
        return;
    }
    cluster.store.create(RESOURCES.daemonSets, { metadata: { name: "cilium", namespace: "kube-system" }, spec });
    for (const [name, { host }] of cluster.kubelets) syncSystemPods(cluster, host, name);
}

function withChart(address: string): Edit {
    const chart = { name: "cilium", chartname: "cilium/cilium", namespace: "kube-system", version: "1.18.0" };
    const charts = [{ ...chart, values: `k8sServiceHost: ${address}\n` }];
    return { plane: { k0sConfig: { spec: { extensions: { helm: { charts } } } } } };
}

/** Installs the chart, whose DaemonSet follows the values that k0s's leader has applied. Returns the current address. */
async function installChart(scene: Scene, leader: string): Promise<() => string> {
    const { cluster } = scene.sim;
    const { charts } = new Manifests(cluster);
    await scene.wait(30);
    await scene.up(withChart(C1));
    cluster.leader.holder = [...cluster.daemons].find(({ config }) => config.nodeName === leader);
    let address = "";
    everySecond(scene.sim, () => {
        const [chart] = cluster.store.list(charts);
        const applied = String(chart?.spec?.["values"]).replace("k8sServiceHost:", "").trim();
        if (applied !== address) pointCni(scene, (address = applied));
    });
    return () => address;
}

const pinnedAddress: SceneCase[] = [
    {
        title: "stays while a DaemonSet uses its address, as the preview warns, and leaves once that is corrected",
        start: START,
        async play(scene) {
            pointCni(scene, C1);
            await scene.preview(NEW_HOSTS);
            assert.match(scene.warnings, /the removal is refused unless this changes first\s+.* DaemonSet cilium/);
            await assertKeepsC1(scene, NEW_HOSTS, PINNED);
            pointCni(scene, BALANCER_ADDRESS);
            await assertReplaces(scene, NEW_HOSTS);
            assert.equal(scene.warnings, "");
        },
    },
    ...["c1", "c2"].map((leader): SceneCase => ({
        title: `leaves in the run that corrects the chart's values, if ${leader} was k0s's leader`,
        start: START,
        async play(scene) {
            const addressOfCni = await installChart(scene, leader);
            await assertKeepsC1(scene, { ...NEW_HOSTS, ...withChart(C1) }, PINNED);
            await assertReplaces(scene, { ...NEW_HOSTS, ...withChart(BALANCER_ADDRESS) });
            await scene.wait(60);
            assert.equal(addressOfCni(), BALANCER_ADDRESS);
        },
    })),
    {
        title: "leaves last if its replacement also corrects the chart's values",
        start: START,
        async play(scene) {
            await installChart(scene, "c1");
            assert.equal(await deploy(scene, { ...NEW_HOSTS, ...withChart(BALANCER_ADDRESS) }), "");
            assert.equal(scene.erased.at(-1), "c1");
            assert.match(scene.warnings, /loses the API until the next k0s leader has applied the corrected/);
        },
    },
    {
        title: "leaves last although the DaemonSets cannot be read for 5 s when the removals begin",
        start: START,
        async play(scene) {
            await installChart(scene, "c1");
            const { sim } = scene;
            // In this order of calls, c1 would otherwise be the first to leave.
            scene.stack.shuffleCalls(1);
            let failsUntil: number | undefined;
            sim.world.requests.intercept(({ what }) => {
                const isRemoving = scene.log.some((line) => line.startsWith("c3: joined"));
                if (!isRemoving || !what.endsWith("/daemonsets")) return undefined;
                failsUntil ??= sim.now + 5;
                return sim.now < failsUntil ? "dropped" : undefined;
            });
            await scene.up({ ...NEW_HOSTS, ...withChart(BALANCER_ADDRESS) });
            assert.deepEqual([failsUntil !== undefined, scene.erased.at(-1)], [true, "c1"]);
        },
    },
    {
        title: "leaves with a warning once the loss of the DaemonSet's endpoint is accepted",
        start: START,
        async play(scene) {
            pointCni(scene, C1);
            assert.match(await assertKeepsC1(scene, NEW_HOSTS, PINNED), /set `allowStrandedWorkers: true`/);
            await assertReplaces(scene, { ...NEW_HOSTS, per: { c4: ACCEPTED } });
            assert.match(scene.warnings, /still used by .*\s+DaemonSet cilium/);
        },
    },
    {
        title: "leaves after its dropped resource has stored the acceptance",
        start: START,
        async play(scene) {
            pointCni(scene, C1);
            assert.match(await assertKeepsC1(scene, NEW_NAMES, PINNED), /first store it/);
            assert.equal(await deploy(scene, { cp: "c1 c4 c5 c6", per: { c1: ACCEPTED } }), "");
            await assertReplaces(scene, NEW_NAMES);
        },
    },
    {
        title: "is replaced at the same address, and once it is dead, although a DaemonSet uses that address",
        start: { ...START, per: { c1: { triggers: [0] } } },
        async play(scene) {
            pointCni(scene, C1);
            const per = { c1: { triggers: [1] } };
            assert.equal(await deploy(scene, { per }), "");
            scene.sim.getHost("c1").powerOff();
            await scene.wait();
            assert.equal(await deploy(scene, { cp: "c1=c4 c2 c3", all: { onUnreachable: "remove-from-cluster" } }), "");
        },
    },
    {
        title: "stays if a successor that takes its name has another address",
        start: { ...START, per: { c1: { nodeName: "c1" } } },
        async play(scene) {
            pointCni(scene, C1);
            await assertKeepsC1(scene, { cp: "c1=c4 c2 c3", per: { c4: { nodeName: "c1" } } }, PINNED);
        },
    },
    {
        title: "leaves if the DaemonSet that uses its address selects no Node",
        start: START,
        async play(scene) {
            const containers = [{ name: "agent", env: [{ name: "KUBERNETES_SERVICE_HOST", value: C1 }] }];
            const spec = { template: { spec: { nodeSelector: { disabled: "true" }, containers } } };
            scene.sim.cluster.store.create(RESOURCES.daemonSets, {
                metadata: { name: "old", namespace: "kube-system" },
                spec,
            });
            await scene.up({ cp: "c1=c4 c2 c3" });
            assert.deepEqual(scene.erased, ["c1"]);
        },
    },
    {
        title: "is destroyed although a DaemonSet uses its address",
        start: { ...START, plain: false, plane: { onDestroy: "reset" } },
        async play(scene) {
            pointCni(scene, C1);
            assert.equal(await scene.destroy(), "");
        },
    },
];

function assignVirtualIp(sim: Simulation, holder: string | undefined): string {
    for (const host of sim.hosts) Object.assign(host.options, { addresses: host.name === holder ? [VIRTUAL_IP] : [] });
    sim.world.network.addLoadBalancer(VIRTUAL_IP, holder === undefined ? [] : [sim.getHost(holder)], {}, true);
    return VIRTUAL_IP;
}

/** The first running controller that `canClaim` the address holds it. */
function electHolder({ sim }: Scene, canClaim: (name: string) => boolean): void {
    const canHold = (name: string): boolean => sim.getHost(name).units.daemon !== undefined && canClaim(name);
    everySecond(sim, () => assignVirtualIp(sim, namesIn("c1 c2 c3 c4 c5 c6").find(canHold)));
}

const WITH_VIRTUAL_IP: SceneStart = { ...START, balancer: (sim) => assignVirtualIp(sim, "c1") };
const KEEPALIVED_PATH = "/etc/keepalived/keepalived.conf";
const KEEPALIVED = `vrrp_instance api {\n  authentication { auth_pass hunter2 }\n  virtual_ipaddress { ${VIRTUAL_IP}/24 }\n}\n`;

function runKeepalived(scene: Scene, names: string): void {
    for (const name of namesIn(names)) scene.sim.getHost(name).files.write(KEEPALIVED_PATH, KEEPALIVED, 0o644);
    electHolder(scene, (name) => Boolean(scene.sim.getHost(name).files.text(KEEPALIVED_PATH)));
}

/** Adds the mirror of a static pod that has the virtual IP in this variable. */
function addPod({ sim }: Scene, name: string, nodeName: string, variable: string): void {
    const annotations = { "kubernetes.io/config.mirror": "1" };
    sim.cluster.store.create(RESOURCES.pods, {
        metadata: { name: `${name}-${nodeName}`, namespace: "kube-system", annotations },
        spec: { nodeName, hostNetwork: true, containers: [{ name, env: [{ name: variable, value: VIRTUAL_IP }] }] },
        status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
    });
}

function withK0sBalancer(enabled: boolean): Edit {
    const keepalived = { vrrpInstances: [{ virtualIPs: [`${VIRTUAL_IP}/24`], authPass: "hunter2" }] };
    return { plane: { k0sConfig: { spec: { network: { controlPlaneLoadBalancing: { enabled, keepalived } } } } } };
}

const virtualIp: SceneCase[] = [
    {
        title: "stays while only the old controllers have keepalived, and leaves in the run that configures it",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            runKeepalived(scene, "c1 c2 c3");
            await scene.preview(NEW_HOSTS);
            assert.match(scene.warnings, /through \/etc\/keepalived\/keepalived.conf,\s+so it leaves only if/);
            assert.doesNotMatch(await assertKeepsC1(scene, NEW_HOSTS, UNCLAIMED), /hunter2/);
            await assertReplaces(scene, {
                ...NEW_HOSTS,
                plane: { files: { [KEEPALIVED_PATH]: { content: KEEPALIVED } } },
            });
            assert.deepEqual(scene.served, ["c4"]);
        },
    },
    {
        title: "stays if a controller without keepalived refuses SSH for 20 s",
        start: { ...WITH_VIRTUAL_IP, all: { timeouts: { connect: 5, api: 70 } } },
        async play(scene) {
            runKeepalived(scene, "c1");
            const host = scene.sim.getHost("c3");
            const onOutput = (text: string): void => {
                if (!text.startsWith("c3: updated")) return;
                host.refusesSsh = true;
                scene.sim.world.disconnect(host);
                scene.sim.world.clock.after(20, () => (host.refusesSsh = false));
            };
            assert.match(await scene.tryUp({ cp: "c2 c3" }, { onOutput }), UNCLAIMED);
        },
    },
    {
        title: "stays under --target too, if no other controller has keepalived",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            runKeepalived(scene, "c1");
            assert.match(await scene.tryUp({ cp: "c1=c4 c2 c3" }, { targets: ["c1"] }), UNCLAIMED);
            assert.deepEqual(scene.erased, []);
        },
    },
    {
        title: "leaves once the loss of the virtual IP is accepted",
        start: WITH_VIRTUAL_IP,
        remainingDrift: /./,
        async play(scene) {
            runKeepalived(scene, "c1");
            const edit = { cp: "c1=c4 c2 c3" };
            await assertKeepsC1(scene, edit, UNCLAIMED);
            await scene.up({ ...edit, per: { c4: ACCEPTED } });
            assert.deepEqual(scene.erased, ["c1"]);
        },
    },
    {
        title: "stays until a new controller runs kube-vip, and does not count a client of the address",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            const claimants = namesIn("c1 c2 c3");
            for (const name of claimants) addPod(scene, "kube-vip", name, "address");
            electHolder(scene, (name) => claimants.includes(name));
            scene.once(
                ({ detail }) => detail === "c4 Ready",
                () => addPod(scene, "cilium", "c4", "KUBERNETES_SERVICE_HOST"),
            );
            assert.match(await assertKeepsC1(scene, NEW_NAMES, UNCLAIMED), /through pod kube-vip-c1,/);
            addPod(scene, "kube-vip", "c5", "address");
            claimants.push("c5");
            await assertReplaces(scene, NEW_NAMES);
        },
    },
    {
        title: "leaves without a warning if the new controllers inherit k0s's own virtual IP",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            electHolder(scene, () => true);
            await scene.up(withK0sBalancer(true));
            await scene.preview({ ...NEW_HOSTS, ...withK0sBalancer(true) });
            assert.equal(scene.warnings, "");
            await assertReplaces(scene, { ...NEW_HOSTS, ...withK0sBalancer(true) });
            assert.doesNotMatch(scene.warnings, /externalAddress/);
        },
    },
    {
        title: "stays if the new controllers disable k0s's own virtual IP, until they enable it",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            electHolder(scene, () => true);
            await scene.up(withK0sBalancer(true));
            await assertKeepsC1(scene, { ...NEW_HOSTS, ...withK0sBalancer(false) }, UNCLAIMED);
            await assertReplaces(scene, { ...NEW_HOSTS, ...withK0sBalancer(true) });
        },
    },
    {
        title: "leaves with a warning if nothing shows how it got the virtual IP",
        start: WITH_VIRTUAL_IP,
        async play(scene) {
            electHolder(scene, () => true);
            assert.equal(await deploy(scene, { cp: "c1=c4 c2 c3" }), "");
            assert.match(scene.warnings, /this host holds spec.api.externalAddress/);
        },
    },
];

describeScenes("a controller that provides a route to the API", __filename, [...pinnedAddress, ...virtualIp]);
