/** Edits of `k0sConfig` on the default cluster, behind a load balancer and under client traffic. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { after, it } from "mocha";
import { parse, stringify } from "yaml";
import { readField, withField } from "../../../provider/model/settings/config-fields";
import type { RawObject } from "../../../provider/model/raw-object";
import { type Balancer, startBalancer } from "./balancer";
import { assertCluster, eventually, waitForOutput } from "./checks";
import { Clients } from "./client";
import { addMachine, DEFAULT_FLAGS, type DefaultCluster, defaultConfig, releaseOf } from "./default-cluster";
import { describeOnDefaultCluster, upWithoutDrift } from "./default-suite";
import { jsonPath, k0sInvocationIds, kubectl, readySince } from "./inspect";
import { k0sUnderTest } from "./lab";
import { addGatewayAddress, addressAt, c1, c2, c3, GATEWAY, runOn, w1, w2, writeFileCommand } from "./machines";

const CONTROLLERS = [c1, c2, c3] as const;
const WORKERS = [w1, w2];
const SECOND_ADDRESS = addressAt(2);
const K0S_YAML = "/etc/k0s/k0s.yaml";
/** A Node without the API becomes NotReady within this time. */
const NODE_MONITOR_GRACE_MS = 60_000;
const TYPO = "spec.controllerManager.extraArgs.node-monitor-grace-periood";
/** The Service then leads to no pod, although CoreDNS itself stays Ready. */
const BAD_SELECTOR = {
    target: { kind: "Service", name: "kube-dns" },
    patch: { type: "StrategicMergePatch", content: "spec: { selector: { k8s-app: none } }" },
};

describeOnDefaultCluster("changed settings of a default cluster", CONTROLLERS, (lab) => {
    let cluster: DefaultCluster;
    let config: RawObject;
    let clients: Clients;
    const balancers = new Map<string, Balancer[]>();

    const openBalancer = async (host: string): Promise<void> => {
        const started = [6443, 8132, 9443].map((port) =>
            startBalancer({ host, port }, () => CONTROLLERS.map(({ address }) => ({ host: address, port }))),
        );
        balancers.set(host, await Promise.all(started));
    };
    const closeBalancer = async (host: string): Promise<void> => {
        await Promise.all((balancers.get(host) ?? []).map((balancer) => balancer.close()));
        balancers.delete(host);
    };
    const edited = (fields: RawObject, base = config): RawObject =>
        Object.entries(fields).reduce((result, [path, value]) => withField(result, path.split("."), value), base);
    const up = (step: string, fields: RawObject = {}, inputs: DefaultCluster["controlPlane"] = {}): Promise<void> =>
        upWithoutDrift(lab(), step, { ...cluster, controlPlane: { k0sConfig: edited(fields), ...inputs } });
    const readConfigs = () => Promise.all(CONTROLLERS.map((machine) => runOn(machine, `cat ${K0S_YAML}`)));
    const workersReadySince = () => Promise.all(WORKERS.map((worker) => readySince(c1, worker)));
    /** New pods get new addresses, so this needs the controller manager, the scheduler and each worker's kube-proxy. */
    const assertServicesFollowPods = async (): Promise<void> => {
        await kubectl(c1, "rollout restart deployment/web");
        await kubectl(c1, "rollout status deployment/web --timeout=180s");
        await clients.assertServed(CONTROLLERS);
    };

    after("closes the load balancers", () => Promise.all([...balancers.keys()].map(closeBalancer)));

    it("bootstraps the cluster behind a load balancer", async () => {
        cluster = { controllers: CONTROLLERS, workers: WORKERS, release: await releaseOf(k0sUnderTest()) };
        config = { ...(await defaultConfig(GATEWAY)) };
        await addMachine(w2);
        await addGatewayAddress(SECOND_ADDRESS);
        for (const address of [GATEWAY, SECOND_ADDRESS]) await openBalancer(address);
        await up("the bootstrap");
        await assertCluster(cluster);
        clients = await Clients.start(c1, WORKERS);
    });

    it("stops a typo at the first controller, and rolls it back", async () => {
        const before = [await readConfigs(), await k0sInvocationIds([c2, c3])];
        await assert.rejects(
            up("the typo", { [TYPO]: "50s" }),
            /kube-controller-manager does not stay running[^]*unknown flag[^]*old settings were restored, and/,
        );
        assert.deepEqual([await readConfigs(), await k0sInvocationIds([c2, c3])], before);
        await clients.assertServed(CONTROLLERS);
    });

    it("reports a typo that all controllers already have as drift, and repairs it with null", async () => {
        const before = await readConfigs();
        for (const [index, machine] of CONTROLLERS.entries()) {
            await runOn(
                machine,
                writeFileCommand(
                    K0S_YAML,
                    stringify(edited({ [TYPO]: "50s" }, parse(before[index] ?? "") as RawObject)),
                ),
            );
            await runOn(machine, "systemctl restart k0scontroller");
            await waitForOutput(180, machine, "k0s status", /Role: controller/);
        }
        await lab().engine.refresh();
        for (const name of ["cp-n1", "cp-n2", "cp-n3"])
            assert.match(
                JSON.stringify((await lab().engine.outputsOf(name))["drift"]),
                /kube-controller-manager does not stay running/,
            );
        await up("the repair", { [TYPO]: null });
        assert.deepEqual(await readConfigs(), before);
        await assertServicesFollowPods();
    });

    it("gives k0s.yaml its old content when an audit policy is reverted", async () => {
        const before = await readConfigs();
        const content =
            "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{ level: Metadata, resources: [{ resources: [namespaces] }] }]\n";
        const files = { ...cluster.release.files, "/etc/k0s/audit.yaml": { content, mode: "0644" } };
        const extraArgs = { "audit-policy-file": "/etc/k0s/audit.yaml", "audit-log-path": "/var/tmp/audit.log" };
        await up(
            "the audit policy",
            { "spec.api.extraArgs": extraArgs },
            { files, installFlags: [...DEFAULT_FLAGS, "--no-taints"] },
        );
        for (const machine of CONTROLLERS) await runOn(machine, "test -s /var/tmp/audit.log");
        assert.equal(await jsonPath(c1, "nodes", "{..taints}"), "");
        await up("its revert");
        assert.deepEqual(await readConfigs(), before);
        assert.equal(await jsonPath(c1, "nodes", "{..taints[*].effect}"), "NoSchedule NoSchedule NoSchedule");
        // The clients' DaemonSet has spread to the controllers while they had no taint.
        for (const { name } of CONTROLLERS)
            await kubectl(c1, `delete pods -l app=client --field-selector spec.nodeName=${name}`);
        await clients.assertServed(CONTROLLERS);
    });

    it("moves to a second load balancer in one run, without a NotReady worker", async () => {
        const before = await workersReadySince();
        config = edited({ "spec.api.externalAddress": SECOND_ADDRESS });
        await up("the move");
        // Pulumi deletes a replaced load balancer after the last update.
        await closeBalancer(GATEWAY);
        await Promise.all([assertServicesFollowPods(), sleep(NODE_MONITOR_GRACE_MS)]);
        assert.deepEqual(await workersReadySince(), before);
        await clients.assertServed(CONTROLLERS);
    });

    it("keeps Services working when node-local load balancing is enabled", async () => {
        config = edited({ "spec.api.externalAddress": null, "spec.network.nodeLocalLoadBalancing.enabled": true });
        await up("node-local load balancing");
        await closeBalancer(SECOND_ADDRESS);
        for (const machine of [...CONTROLLERS, ...WORKERS]) await runOn(machine, "ss -ltn | grep -q :7443");
        await kubectl(c1, "-n kube-system rollout status daemonset/konnectivity-agent --timeout=180s");
        await assertServicesFollowPods();
    });

    const breakLookups = () => ({
        "spec.network.coreDNS.patches": [
            readField(config, ["spec", "network", "coreDNS", "patches"]),
            BAD_SELECTOR,
        ].flat(),
    });
    const assertLookupsWork = () =>
        eventually(20, () => kubectl(c1, "exec daemonset/client -- busybox nslookup web.default.svc.cluster.local"));

    it("fails a run whose CoreDNS setting breaks lookups, and repairs them before it ends", async () => {
        // The harm must appear at a later controller's turn, so c1 must not be the leader.
        await runOn(c1, "systemctl restart k0scontroller");
        await waitForOutput(180, c1, "k0s status", /Role: controller/);
        await assert.rejects(
            up("the bad setting", breakLookups()),
            /does not resolve[^]*restored on c[23], c1.*the cluster works again/,
        );
        await assertLookupsWork();
        for (const text of await readConfigs()) assert.doesNotMatch(text, /kube-dns/);
        await assert.rejects(up("its retry", breakLookups()), /were rolled back on c/);
    });

    it("applies and undoes a setting through the ClusterConfig object, without a restart", async () => {
        const inputs = { installFlags: [...DEFAULT_FLAGS, "--enable-dynamic-config"] };
        await up("dynamic configuration", {}, inputs);
        const before = await k0sInvocationIds(CONTROLLERS);
        await assert.rejects(
            up("the bad setting", breakLookups(), inputs),
            /restored on c1, and the cluster works again/,
        );
        await assertLookupsWork();
        await up("a good setting", { "spec.network.kubeProxy.extraArgs.v": "1" }, inputs);
        assert.match(await jsonPath(c1, "-n kube-system daemonset kube-proxy", "{..args}"), /--v=1/);
        assert.deepEqual(await k0sInvocationIds(CONTROLLERS), before);
    });
});
