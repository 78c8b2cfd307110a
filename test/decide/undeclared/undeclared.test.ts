import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseNode } from "../../../provider/adapters/kube/parse";
import { describeSettings, keepAdvice } from "../../../provider/decide/undeclared/describe";
import { findUndeclared, type NodeSetup } from "../../../provider/decide/undeclared/undeclared";
import type { NodeInputs } from "../../../provider/model/inputs";
import type { NodeObject } from "../../../provider/model/cluster";
import type { RawObject } from "../../../provider/model/raw-object";
import { read, SSH, k0sctl } from "../../hosts-file/files";
import { pasted } from "../../world/engine/undeclared";
import { checkedInputs } from "../../world/support/node-builders";
import { node, unit, workerHost } from "../build";

function setupOf(args: readonly string[], change: Partial<NodeObject> = {}): NodeSetup {
    const units = { controller: undefined, worker: unit(["/usr/local/bin/k0s", "worker", ...args]) };
    return { role: "worker", node: node("w1", change), host: workerHost("w1", { units }), fileSettings: [] };
}

const inputsOf = (inputs: RawObject) => checkedInputs(inputs, "worker") as unknown as NodeInputs;
const listed = (setup: NodeSetup, inputs: RawObject = {}) => describeSettings(findUndeclared(setup, inputsOf(inputs)));

describe("the undeclared settings of a node", () => {
    const ZONE = "topology.kubernetes.io/zone";
    const KATA = "katacontainers.io/kata-runtime";
    const cases: readonly (readonly [title: string, setup: NodeSetup, expected: string, inputs?: RawObject])[] = [
        [
            "omit flags with their default value",
            setupOf(["--profile=default", "--debug=false", "--data-dir=/var/lib/k0s/"]),
            "",
        ],
        [
            "omit flags that belong to one host",
            setupOf(["--token-file", "/t", "--kubelet-extra-args=--node-ip=10.0.0.1 --provider-id=x"]),
            "",
        ],
        ["include a flag in two words", setupOf(["--profile", "big"]), "flag --profile"],
        [
            "include a kubelet argument that is false",
            setupOf(["--kubelet-extra-args=--fail-swap-on=false"]),
            "kubelet argument --fail-swap-on",
        ],
        [
            "omit a flag that the program gives another value",
            setupOf(["--profile=big"]),
            "",
            { installFlags: ["--profile=small"] },
        ],
        [
            "treat both spellings of the cloud provider as one",
            setupOf(["--kubelet-extra-args=--cloud-provider=external"]),
            "",
            { installFlags: ["--enable-cloud-provider"] },
        ],
        [
            "include the kubelet's own --root-dir",
            setupOf(["--kubelet-extra-args=--root-dir=/kubelet"]),
            "kubelet directory /kubelet",
        ],
        [
            "omit the kubelet's directory below a declared `dataDir`",
            setupOf(["--data-dir=/data"]),
            "",
            { dataDir: "/data" },
        ],
        [
            "include the kubelet's directory outside a declared `dataDir`",
            setupOf(["--data-dir=/data", "--kubelet-root-dir=/kubelet"]),
            "kubelet directory /kubelet",
            { dataDir: "/data" },
        ],
        ["omit a zone, which a cloud controller sets", setupOf([], { labels: { [ZONE]: "a" } }), ""],
        [
            "include a zone that --labels sets",
            setupOf([`--labels=${ZONE}=a`], { labels: { [ZONE]: "a" } }),
            `label ${ZONE}`,
        ],
        [
            "include a zone that kubectl has set",
            setupOf([], { labels: { [ZONE]: "a" }, kubectlLabels: [ZONE] }),
            `label ${ZONE}`,
        ],
        [
            "omit the label that mkectl sets with --labels",
            setupOf(["--labels=mke/version=v4.2.1"], { labels: { "mke/version": "v4.2.1" } }),
            "",
        ],
        ["omit a label of --labels that the Node has lost", setupOf(["--labels=a=b"]), ""],
        [
            "omit the labels of a CSI driver and of a custom feature rule",
            setupOf([], {
                labels: { "disks.example.com/node": "w1", "example.com/fast": "true" },
                annotations: {
                    "csi.volume.kubernetes.io/nodeid": '{"disks.example.com":"w1"}',
                    "nfd.node.kubernetes.io/feature-labels": "example.com/fast",
                },
            }),
            "",
        ],
        [
            "omit the labels of KubeVirt and DirectPV, and the one that kata-deploy sets with kubectl",
            setupOf([], {
                labels: {
                    "kubevirt.io/schedulable": "true",
                    "cpu-feature.node.kubevirt.io/aes": "true",
                    cpumanager: "false",
                    "directpv.min.io/node": "w1",
                    [KATA]: "true",
                },
                kubectlLabels: [KATA],
                annotations: { "csi.volume.kubernetes.io/nodeid": '{"directpv-min-io":"w1"}' },
            }),
            "",
        ],
        [
            "include Kata's label if --labels sets it",
            setupOf([`--labels=${KATA}=true`], { labels: { [KATA]: "true" } }),
            `label ${KATA}`,
        ],
        [
            "omit the taints of conditions, of autoscalers and of a drain",
            setupOf([], {
                taints: [
                    "node.kubernetes.io/unschedulable",
                    "ToBeDeletedByClusterAutoscaler",
                    "pulumi-mke/departing",
                    "evict",
                ].map((key) => ({ key, effect: "NoSchedule" })),
                annotations: { "pulumi-mke/evict-taint": "evict:NoSchedule" },
            }),
            "",
        ],
    ];
    for (const [title, setup, expected, inputs] of cases)
        it(title, () => assert.equal(listed(setup, inputs), expected));

    it("are abridged if there are hundreds of labels, except for those that are needed", () => {
        const labels = Object.fromEntries(Array.from({ length: 200 }, (_, index) => [`example.com/f${index}`, "true"]));
        const settings = findUndeclared(setupOf(["--debug"], { labels }), inputsOf({})).map((setting) =>
            setting.name.endsWith("f199") ? { ...setting, neededBy: "pod a selects it" } : setting,
        );
        const [description, advice] = [describeSettings(settings), keepAdvice(settings, "w1")];
        assert.match(description, /f11, label example.com\/f199 \(pod a selects it\), flag --debug, 187 more labels/);
        assert.ok("example.com/f199" in (pasted(advice).labels ?? {}));
        assert.ok(description.length + advice.length < 1000, description + advice);
    });

    it("count a label as kubectl's only if its field manager says so", () => {
        const owning = (manager: string, key: string) => ({
            manager,
            fieldsV1: { "f:metadata": { "f:labels": { [`f:${key}`]: {} } } },
        });
        const metadata = {
            name: "w1",
            uid: "1",
            labels: { a: "1", b: "2" },
            managedFields: [owning("kubectl-label", "a"), owning("kubelet", "b")],
        };
        assert.deepEqual(parseNode({ metadata }).kubectlLabels, ["a"]);
    });

    it("are printed as inputs that are valid, and that leave nothing undeclared", () => {
        const setup = setupOf(["--data-dir=/data", '--logging=a="b"', "--kubelet-extra-args=--v=2 --max-pods=9"], {
            labels: { "node-role.kubernetes.io/edge": "" },
            taints: [{ key: "a", effect: "NoExecute" }],
        });
        const inputs = pasted(keepAdvice(findUndeclared(setup, inputsOf({})), "w1"));
        assert.deepEqual(inputs, {
            labels: { "node-role.kubernetes.io/edge": "" },
            taints: ["a:NoExecute"],
            installFlags: ['--logging=a="b"', "--kubelet-extra-args=--v=2 --max-pods=9"],
            dataDir: "/data",
        });
        assert.equal(listed(setup, inputs), "");
    });

    it("are printed without the credentials in a flag", () => {
        const setup = setupOf(["--kubelet-extra-args=--manifest-url=https://me:hunter2@example.com/pods --api-token"]);
        const advice = keepAdvice(findUndeclared(setup, inputsOf({})), "w1");
        assert.match(advice, /fill in each ….*\n.*--manifest-url=https:\/\/…@example.com\/pods --api-token=…/);
    });

    it("are none for a host that k0sctl has installed from a file that the program has converted", () => {
        const dropIn = "/etc/k0s/containerd.d/gvisor.toml";
        const flags = [
            "--profile big",
            "--labels=a=b",
            "--taints=c=d:NoSchedule",
            "--kubelet-extra-args='--max-pods 9'",
            "--env=E=1",
        ];
        const file = k0sctl(
            "role: controller, ssh: { address: 192.0.2.2, keyPath: id }",
            `role: worker, ${SSH}, dataDir: /data, kubeletRootDir: /kubelet, environment: { PROXY: p }, installFlags: ${JSON.stringify(flags)}, ` +
                `files: [{ data: "version = 3", dst: ${dropIn} }]`,
        );
        const service = [
            "--data-dir=/data",
            "--kubelet-root-dir=/kubelet",
            "--profile=big",
            "--labels=a=b",
            "--taints=c=d:NoSchedule",
        ];
        const setup: NodeSetup = {
            ...setupOf([...service, "--kubelet-extra-args=--max-pods 9 --node-ip=192.0.2.1"], {
                labels: { a: "b" },
                taints: [{ key: "c", value: "d", effect: "NoSchedule" }],
            }),
            fileSettings: [
                { kind: "variable", name: "PROXY", value: "" },
                { kind: "variable", name: "E", value: "" },
                { kind: "containerd drop-in", name: dropIn, path: dropIn, value: "1" },
            ],
        };
        assert.equal(findUndeclared(setup, inputsOf({})).length, 9);
        assert.equal(listed(setup, read(file).nodes[1]?.args), "");
    });
});
