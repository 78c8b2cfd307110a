// @shards 3
/** Runs a node lifecycle for each k0s configuration in `test/world/fixtures/shapes`. */
import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import { parseK0sYaml } from "../../../provider/adapters/k0s/yaml";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import { RefusedError } from "../../../provider/basics/errors";
import { type CreatedNode, readConfigFixtures, ConfiguredCluster } from "./configured-cluster";
import { controller, newRun } from "../../world/support/provider";

/** Deviations from the default outcome, in which c1 is adopted, c2 and w1 join, and c2 is removed. */
interface Expected {
    /** The error with which c2's join is refused before any change. */
    readonly c2?: RegExp;
    /** The error with which the adoption of c1, and every join, is refused. */
    readonly c1?: RegExp;
    /** The error with which the removal of c1 is refused. */
    readonly removalError?: RegExp;
    /** The drift of c1 after its adoption. */
    readonly drift?: readonly string[];
    /** Patterns that must appear in the log of c2 or w1. */
    readonly logged?: readonly RegExp[];
    /** The API server URL in the annotation of w1's Node. */
    readonly server?: string;
    /** Additional assertions after c2 has joined. */
    readonly verify?: (cluster: ConfiguredCluster, c2: CreatedNode) => Promise<void> | void;
    /** Fixes the cause of a refused join, so that the test can continue. */
    readonly repair?: (cluster: ConfiguredCluster) => void;
}

const EXPECTED: Readonly<Record<string, Expected>> = {
    "01-no-file": {
        verify: (cluster) =>
            assert.deepEqual(parseK0sYaml(cluster.configOf("c2")), {
                apiVersion: "k0s.k0sproject.io/v1beta1",
                kind: "ClusterConfig",
                spec: {
                    api: { address: "10.0.0.12", port: 6443, k0sApiPort: 9443 },
                    storage: { type: "etcd", etcd: { peerAddress: "10.0.0.12" } },
                },
            }),
    },
    "05-private-network-api": {
        verify: (cluster) => {
            assert.equal(valueAt(cluster.configOf("c2"), "spec.api.address"), "10.0.1.12");
            assert.equal(valueAt(cluster.configOf("c2"), "spec.storage.etcd.peerAddress"), "10.0.1.12");
            assert.ok(cluster.flagsOf("w1").includes("--kubelet-extra-args=--node-ip=10.0.1.31"));
        },
    },
    "06-private-network-unsaid": { logged: [/etcd peer address will be 10\.0\.0\.12, on a different network/] },
    "07-etcd-own-network": { logged: [/the API server and etcd will share the address 10\.0\.0\.12/] },
    "09-external-name": { server: "https://api.k0s.lab.test:6443" },
    "11-external-is-first-controller": { removalError: /worker w1 reaches the API through 10\.0\.0\.11/ },
    "12-external-with-port": { server: "https://10.0.0.100:8443" },
    "13-nllb-envoy": { server: "https://127.0.0.1:7443" },
    "17-cplb-unicast-all-listed": {
        verify: (cluster) =>
            assert.deepEqual(unicastOf(cluster.configOf("c2")), {
                unicastSourceIP: "10.0.0.12",
                unicastPeers: ["10.0.0.13", "10.0.0.11"],
            }),
    },
    "19-kine-sqlite": { c1: /its cluster stores its data in kine, which is not supported/ },
    "20-external-etcd": { c1: /its cluster uses an external etcd, which is not supported/ },
    "21-single": { c1: /it runs with `--single`, a cluster that nothing can join, which is not supported/ },
    "22-etcd-tuning": { logged: [/not copied to the node's k0s\.yaml.*extraArgs\.name, .*listen-client-urls$/m] },
    "23-etcd-own-disk": {
        c2: /data of an earlier etcd member: \/data\/etcd\/member, \/data\/etcd-wal/,
        repair: (cluster) => {
            const { files } = cluster.sim.getHost("c2");
            for (const path of ["/data/etcd", "/data/etcd-wal"]) files.removeTree(path);
        },
        logged: [
            /not copied to the node's k0s\.yaml.*etcd\.extraArgs\.data-dir/,
            /\/data\/etcd, \/data\/etcd-wal stays on the host/,
        ],
    },
    "28-custom-ports": { server: "https://10.0.0.11:7443" },
    // An empty entry keeps this common configuration out of the long tests.
    "32-mke4": {},
    "33-airgap": { logged: [/pulls no images .*\/var\/lib\/k0s\/images is empty/] },
    "37-config-gone": {
        drift: ["not repaired by up: the configuration /tmp/k0s.yaml is missing"],
        c2: /k0s on 10\.0\.0\.11 was started with \/tmp\/k0s\.yaml, and that file is gone/,
        repair: (cluster) => cluster.sim.getHost("c1").files.write("/tmp/k0s.yaml", cluster.fixture.text),
    },
    "47-data-dir-moved-helper-only": { c2: /\/data\/k0s\/pki\/front-proxy-ca\.crt \(spec\.api\.extraArgs\.requesth/ },
    "54-cplb-unicast-pair": {
        logged: [/keepalived's unicastPeers in the other controllers' k0s\.yaml do not name 10\.0\.0\.12/],
        verify: (cluster) =>
            assert.deepEqual(unicastOf(cluster.configOf("c2")), {
                unicastSourceIP: "10.0.0.12",
                unicastPeers: ["10.0.0.13", "10.0.0.11"],
            }),
    },
};

describe("a cluster with the k0s configuration", () => {
    let cluster: ConfiguredCluster | undefined;

    afterEach(async function () {
        if (this.currentTest?.state === "failed") console.log(["c1", "c2", "w1"].map((name) => cluster?.logOf(name)));
        await cluster?.close();
    });

    for (const fixture of readConfigFixtures()) {
        const expected = EXPECTED[fixture.name];
        const tag = expected === undefined ? " @long" : "";
        it(`${fixture.name}, ${fixture.description}: ${describeOutcome(expected ?? {})}${tag}`, async () => {
            cluster = await ConfiguredCluster.start(fixture);
            await runLifecycle(cluster, expected ?? {});
            cluster.sim.assertInvariants();
        });
    }
});

function describeOutcome({ c1, c2, removalError, repair }: Expected): string {
    if (c1 !== undefined) return "is refused before any change";
    const join = c2 === undefined ? "" : `a controller is refused before any change${repair ? ", then " : ""}`;
    const joins = c2 === undefined || repair !== undefined ? "a controller and a worker join" : "; a worker joins";
    const removal = removalError !== undefined ? "the first controller cannot leave" : "the controller leaves";
    return `is adopted, ${join}${joins}${c2 !== undefined && repair === undefined ? "" : `, ${removal}`}`;
}

async function runLifecycle(cluster: ConfiguredCluster, expected: Expected): Promise<void> {
    if (expected.c1 !== undefined) {
        for (const name of ["c1", "c2", "w1"] as const) await assertRefused(cluster, name, expected.c1);
        return;
    }
    const { drift = [] } = expected;
    const c1 = await cluster.create("c1");
    assert.deepEqual([c1.outs["drift"], await cluster.driftOf("c1", c1)], [drift, drift]);
    if (expected.c2 !== undefined) await assertRefused(cluster, "c2", expected.c2);
    expected.repair?.(cluster);
    const isJoining = expected.c2 === undefined || expected.repair !== undefined;
    const c2 = isJoining ? await cluster.create("c2") : undefined;
    const w1 = await cluster.create("w1");
    assert.deepEqual([w1.outs["status"], await cluster.driftOf("w1", w1)], ["ready", []]);
    if (expected.server !== undefined) assert.equal(cluster.serverOf("w1"), expected.server);
    if (c2 !== undefined) {
        checkJoined(cluster);
        assert.deepEqual(await cluster.driftOf("c2", c2), []);
        await expected.verify?.(cluster, c2);
        await removeController(cluster, { c1, c2 }, expected);
    }
    const logged = ["c2", "w1"].map((name) => cluster.logOf(name)).join("\n");
    for (const pattern of expected.logged ?? []) assert.match(logged, pattern);
}

async function assertRefused(cluster: ConfiguredCluster, name: "c1" | "c2" | "w1", pattern: RegExp): Promise<void> {
    await assert.rejects(cluster.create(name), (error: Error) => {
        assert.ok(error instanceof RefusedError, error.stack);
        assert.match(error.message, pattern);
        assert.match(error.message, /Nothing was changed/);
        return true;
    });
    if (name !== "c1") assert.deepEqual(cluster.changesOn(name), []);
    assert.equal(cluster.sim.members().length, 1);
    newRun();
}

async function removeController(
    cluster: ConfiguredCluster,
    { c1, c2 }: Record<"c1" | "c2", CreatedNode>,
    { removalError }: Expected,
): Promise<void> {
    if (removalError !== undefined) {
        await assert.rejects(controller.delete(c1.id, c1.outs), { message: removalError });
        assert.equal(cluster.sim.members().length, 2);
        newRun();
    }
    await controller.delete(c2.id, c2.outs);
    assert.deepEqual(cluster.sim.memberNames(), ["c1"]);
    for (const path of cluster.fixture.node.copied ?? [])
        assert.ok(!cluster.sim.getHost("c2").files.exists(path), path);
}

/** Checks c2 against the expectations in the fixture's header, and checks that c2 uses its own addresses. */
function checkJoined(cluster: ConfiguredCluster): void {
    const { fixture } = cluster;
    const { keep = [], drop = [], value = {}, copied = [], flag = [], dropText, configPath } = fixture.node;
    const [text, c2] = [cluster.configOf("c2"), cluster.sim.getHost("c2")];
    const address = fixture.node.c2?.["privateAddress"] ?? c2.address;
    assert.equal(valueAt(text, "spec.api.address"), address);
    assert.equal(valueAt(text, "spec.storage.etcd.peerAddress"), address);
    for (const path of keep) assert.deepEqual(valueAt(text, path), valueAt(fixture.text, path), path);
    for (const path of drop) assert.equal(valueAt(text, path), undefined, path);
    for (const [path, expectedValue] of Object.entries(value))
        assert.deepEqual(valueAt(text, path), expectedValue, path);
    for (const path of copied) {
        assert.equal(c2.files.text(path), cluster.sim.getHost("c1").files.text(path), path);
    }
    for (const expectedValue of flag) {
        assert.ok(
            cluster.flagsOf("c2").some((actual) => actual === expectedValue || actual === `${expectedValue}=true`),
            `${expectedValue}: ${cluster.flagsOf("c2").join(" ")}`,
        );
    }
    if (dropText !== undefined) assert.ok(!text.includes(dropText), text);
    assert.ok(configPath === undefined || !c2.files.exists(configPath));
}

/** Returns the value at a dotted path such as `spec.api.sans`. */
function valueAt(text: string, path: string): unknown {
    let value: unknown = parseK0sYaml(text);
    for (const key of path.split(".")) value = objectOrEmpty(value)[key];
    return value;
}

function unicastOf(text: string): unknown {
    const instances = valueAt(text, "spec.network.controlPlaneLoadBalancing.keepalived") as {
        readonly vrrpInstances: readonly Record<string, unknown>[];
    };
    const { unicastSourceIP, unicastPeers } = instances.vrrpInstances[0] ?? {};
    return { unicastSourceIP, unicastPeers };
}
