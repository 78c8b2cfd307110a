import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseDaemonSetRollout, parseDeploymentRollout } from "../../provider/adapters/kube/k0s-components";
import {
    compareDeclaredSettings,
    compareSettingValues,
    refuseFixedSettings,
    settingWarnings,
} from "../../provider/model/settings/changes";
import { editClusterConfig } from "../../provider/decide/settings/cluster-config";
import { applyEdit } from "../../provider/model/settings/config-edit";
import { UNKNOWN, type RawObject } from "../../provider/model/raw-object";
import { directoryWarnings } from "../../provider/preview/settings";
import { helmChart, withCharts } from "../world/support/k0s-config";

const config = (spec: object) => ({ k0sConfig: { spec } });
const etcd = (fields: object) => config({ storage: { etcd: fields } });
const kubelet = (args: string) => ({ installFlags: [`--kubelet-extra-args=${args}`] });

describe("the effect of a changed k0s setting", () => {
    const encrypted = config({ api: { extraArgs: { "encryption-provider-config": "/etc/key.yaml" } } });
    const serviceRange = (range: string) => config({ api: { extraArgs: { "service-cluster-ip-range": range } } });
    const cases: [string, object, object, string[]][] = [
        [
            "a default that is written out",
            {},
            config({ network: { podCIDR: "10.244.0.0/16", dualStack: { enabled: false, IPv6podCIDR: "" } } }),
            [],
        ],
        ["an unknown field", {}, config({ future: 1 }), ["cluster"]],
        ["etcd's directory in rawArgs", {}, etcd({ rawArgs: ["-data-dir", "/mnt"] }), ["node", "fixed"]],
        ["etcd's log directory in the environment", {}, { environment: { ETCD_WAL_DIR: "/mnt" } }, ["fixed"]],
        [
            "an argument that moves to rawArgs",
            etcd({ extraArgs: { "wal-dir": "/wal" } }),
            etcd({ rawArgs: ["--wal-dir=/wal/"] }),
            ["node"],
        ],
        ["the kubelet's own flag for its directory", {}, kubelet("--v=2 --root-dir '/mnt'"), ["node", "node", "fixed"]],
        ["the kubelet's current directory", {}, kubelet("--root-dir=/var/lib/k0s/kubelet"), ["node"]],
        [
            "another Service range in an argument",
            {},
            config({ api: { extraArgs: { "service-cluster-ip-range": "10.32.0.0/16" } } }),
            ["fixed"],
        ],
        ["a wider Service range", {}, serviceRange("10.64.0.0/10"), ["node"]],
        ["a narrower Service range", {}, serviceRange("10.96.0.0/13"), ["fixed"]],
        ["the removal of a wider Service range", serviceRange("10.96.0.0/11"), {}, ["fixed"]],
        ["a Service range that grows over the pods", {}, serviceRange("10.0.0.0/8"), ["fixed"]],
        ["a second Service range", {}, serviceRange("10.96.0.0/11,fd01::/108"), ["fixed"]],
        ["a malformed Service range", {}, serviceRange("10.96.0.0/"), ["fixed"]],
        [
            "another pod range in a flag",
            {},
            { installFlags: ["--kube-controller-manager-extra-args=--cluster-cidr=10.32.0.0/16"] },
            ["fixed", "node"],
        ],
        [
            "the current pod range in an argument",
            config({ network: { podCIDR: "10.32.0.0/16" } }),
            config({
                network: { podCIDR: "10.32.0.0/16" },
                controllerManager: { extraArgs: { "cluster-cidr": "10.32.0.0/16" } },
            }),
            [],
        ],
        ["Calico's overlay", {}, config({ network: { calico: { overlay: "Never", mode: "vxlan" } } }), ["none"]],
        ["adding encryption", {}, encrypted, ["node"]],
        ["removing encryption", encrypted, {}, ["fixed"]],
        ["disabling CoreDNS", {}, { installFlags: ["--disable-components=coredns"] }, ["none"]],
        ["enabling CoreDNS", { installFlags: ["--disable-components=coredns"] }, {}, ["cluster"]],
        [
            "removing an argument that k0s.yaml has as null",
            config({ scheduler: { extraArgs: { v: null } } }),
            {},
            ["node"],
        ],
    ];
    for (const [title, before, after, effects] of cases)
        it(`is [${effects.join()}] for ${title}`, () =>
            assert.deepEqual(
                compareSettingValues(before, after).map(({ effect }) => effect),
                effects,
            ));

    it("includes a warning about the IP pool for Calico's mode", () => {
        const changes = compareSettingValues({}, config({ network: { calico: { mode: "bird" } } }));
        assert.match(settingWarnings(changes).join(), /IPPool/);
    });

    it("fails a preview only if the program shows both values of a fixed setting", () => {
        const [one, other, unknown, removed] = ["10.1.0.0/16", "10.2.0.0/16", UNKNOWN, null].map((podCIDR) =>
            config({ network: { podCIDR } }),
        );
        const isRefused = (before = {}, after = {}) =>
            refuseFixedSettings(compareDeclaredSettings(before, after)) !== undefined;
        assert.deepEqual(
            [
                isRefused(one, other),
                isRefused(one, removed),
                isRefused({}, one),
                isRefused(one, {}),
                isRefused(one, unknown),
            ],
            [true, true, false, false, false],
        );
    });

    it("warns in a preview of a dropped chart, but not while the configuration is unknown", () => {
        const before = config(withCharts(helmChart("ingress")));
        assert.match(
            settingWarnings(compareDeclaredSettings(before, config(withCharts()))).join(),
            /\[ingress\].*UNINSTALLS/,
        );
        assert.deepEqual(settingWarnings(compareDeclaredSettings(before, { k0sConfig: UNKNOWN })), []);
    });

    it("warns a new node of a data directory in rawArgs", () => {
        assert.match(directoryWarnings(etcd({ rawArgs: ["--data-dir=/mnt"] })).join(), /overrides .*data-dir/);
    });
});

describe("an edit of a k0s configuration", () => {
    const edit = (current: RawObject, previous: object, desired: object) =>
        applyEdit(
            current,
            { lastGood: { spec: previous }, attempted: [], desired: { spec: desired }, declarer: "cp" },
            current,
        ).config;
    const foreign = { spec: withCharts(helmChart("openebs")) };

    it("keeps another tool's chart that the program wrote out and dropped, also when the update is repeated", () => {
        const dropped = edit(edit(foreign, {}, foreign.spec), foreign.spec, withCharts());
        assert.deepEqual(edit(dropped, foreign.spec, withCharts())["spec"], foreign.spec);
    });

    it("removes a chart of the bootstrap that the program's list no longer has", () => {
        assert.deepEqual(edit(foreign, foreign.spec, withCharts()), {});
    });

    it("deletes one entry on request, and restores it with the revert", () => {
        const deletion = withCharts({ name: "openebs", $patch: "delete" });
        const deleted = edit(foreign, {}, deletion);
        assert.deepEqual([deleted["spec"], edit(deleted, deletion, {})], [undefined, foreign]);
    });

    it("keeps a value that another tool has changed since the program set it", () => {
        assert.deepEqual(edit({ ...edit({}, {}, { a: 1 }), spec: { a: 2 } }, { a: 1 }, {}), { spec: { a: 2 } });
    });

    it("writes only the changed cluster-wide fields to the ClusterConfig object", () => {
        const lastGood = { spec: { images: { repository: "a" } } };
        const desired = { spec: { images: { repository: "a" }, api: { port: 1 }, telemetry: { enabled: true } } };
        const { spec } = editClusterConfig(
            { spec: { images: { repository: "b" } } },
            { lastGood, attempted: [], desired, declarer: "cp" },
        );
        assert.deepEqual(spec, { images: { repository: "b" }, telemetry: { enabled: true } });
    });
});

describe("the rollout of a k0s component", () => {
    const metadata = { name: "coredns", generation: 2 };

    it("is complete once a Deployment's new generation has replaced all pods", () => {
        const done = { observedGeneration: 2, replicas: 2, updatedReplicas: 2, availableReplicas: 2 };
        const isComplete = (status: object) =>
            parseDeploymentRollout({ metadata, spec: { replicas: 2 }, status: { ...done, ...status } }).waitsFor ===
            undefined;
        assert.deepEqual([{}, { observedGeneration: 1 }, { replicas: 3 }, { availableReplicas: 1 }].map(isComplete), [
            true,
            false,
            false,
            false,
        ]);
    });

    it("waits for a DaemonSet's unavailable pod", () => {
        const status = {
            observedGeneration: 2,
            desiredNumberScheduled: 3,
            updatedNumberScheduled: 1,
            numberAvailable: 2,
        };
        assert.equal(
            parseDaemonSetRollout({ metadata, status }).waitsFor,
            "of 3 pods, 1 are up to date and 2 available",
        );
    });
});
