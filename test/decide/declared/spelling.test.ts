import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { configForJoiner, withoutAddedSans } from "../../../provider/adapters/k0s/config";
import { parseK0sYaml } from "../../../provider/adapters/k0s/yaml";
import { findDifferingFields } from "../../../provider/decide/declared/config";
import { findDifferingFlags } from "../../../provider/decide/declared/flags";
import { listFields } from "../../../provider/model/settings/config-fields";
import { objectOrEmpty } from "../../../provider/model/raw-object";
import { readConfigFixtures } from "../../scenes/configurations/configured-cluster";
import { helmChart, withCharts } from "../../world/support/k0s-config";

type Case = readonly [title: string, declared: object, actual: object, differs: boolean];

const apiArgs = (extraArgs: object) => ({ api: { extraArgs } });
const chart = (more: object) => withCharts({ ...helmChart("db"), ...more });
const coreDns = (image: string) => ({ images: { repository: "registry.test", coredns: { image } } });

describe("a field of k0sConfig", () => {
    const inFile: readonly Case[] = [
        ["a number without quotes", apiArgs({ v: "2" }), apiArgs({ v: 2 }), false],
        ["another value", apiArgs({ v: "2" }), apiArgs({ v: "3" }), true],
        ["an omitted default", { api: { port: 6443 } }, {}, false],
        ["an omitted `false` that may not be the default", { telemetry: { enabled: false } }, {}, true],
        ["the SANs that k0sctl adds", { api: { sans: ["a", "b"] } }, { api: { sans: ["10.0.0.1", "b", "a"] } }, false],
        ["a missing SAN", { api: { sans: ["a", "b"] } }, { api: { sans: ["a"] } }, true],
        ["a block without its last line break", chart({ values: "a: 1\n" }), chart({ values: "a: 1" }), false],
        ["a value that `null` removes", apiArgs({ v: null }), apiArgs({ v: "2" }), true],
        ["a longer list", { api: { rawArgs: ["-a"] } }, { api: { rawArgs: ["-a", "-b"] } }, true],
    ];
    const inObject: readonly Case[] = [
        ["Go's spelling", chart({ timeout: "10m", order: 0 }), chart({ timeout: "10m0s", forceUpgrade: true }), false],
        ["a stripped default", { images: { default_pull_policy: "IfNotPresent" } }, {}, false],
        ["a default in the place of `null`", { telemetry: null }, { telemetry: { enabled: false } }, false],
        [
            "a rewritten registry",
            coreDns("quay.io/k0sproject/coredns"),
            coreDns("registry.test/k0sproject/coredns"),
            false,
        ],
        ["another image", coreDns("quay.io/k0sproject/coredns"), coreDns("registry.test/other"), true],
        ["a key in another case", chart({ forceupgrade: true }), chart({ forceUpgrade: true }), false],
        ["another value in another case", chart({ forceupgrade: false }), chart({ forceUpgrade: true }), true],
        ["a zero duration", chart({ timeout: 0 }), chart({ timeout: "0s" }), false],
        ["a duration for nanoseconds", chart({ timeout: 9e10 }), chart({ timeout: "1m30s" }), false],
        ["a duration without a fraction", chart({ timeout: "0.5s" }), chart({ timeout: "500ms" }), false],
        ["a slightly longer duration", chart({ timeout: "500ms" }), chart({ timeout: "600ms" }), true],
        ["a default for 0", { network: { calico: { mtu: 0 } } }, { network: { calico: { mtu: 1450 } } }, false],
        ["an edited 0", { network: { kuberouter: { mtu: 0 } } }, { network: { kuberouter: { mtu: 1450 } } }, true],
        [
            "a gate's default components",
            { featureGates: [{ name: "A", components: [] }] },
            { featureGates: [{ name: "A", components: ["kubelet"] }] },
            false,
        ],
        ["a missing chart", chart({}), {}, true],
        ["a missing field with a known default", { network: { kubeProxy: { disabled: true } } }, {}, true],
    ];
    for (const [source, cases] of [
        ["config", inFile],
        ["clusterConfig", inObject],
    ] as const) {
        for (const [title, declared, actual, differs] of cases) {
            it(`${differs ? "differs" : "is in place"} if the ${source} has ${title}`, () => {
                const args = source === "config" ? [] : ["--enable-dynamic-config=true"];
                const fields = findDifferingFields(
                    listFields({ spec: declared }),
                    { [source]: { spec: actual } },
                    args,
                );
                assert.equal(fields.length > 0, differs);
            });
        }
    }

    it("is in place on a controller that has joined with it, for each shape of k0s.yaml", () => {
        for (const { name, text } of readConfigFixtures()) {
            const declared = objectOrEmpty(parseK0sYaml(text));
            const joined = configForJoiner(declared, { address: "10.0.0.12", sans: ["c2.test"] }, declared, "cp");
            for (const yaml of [text, joined]) {
                const config = withoutAddedSans(objectOrEmpty(parseK0sYaml(yaml)));
                assert.deepEqual(findDifferingFields(listFields(declared), { config }, []), [], name);
            }
        }
    });
});

describe("a flag of installFlags", () => {
    const cases: readonly (readonly [declared: string, actual: string, differs: boolean])[] = [
        ["-d --verbose=1", "--debug=true --verbose=true", false],
        ["--profile=gpu", "--profile gpu", false],
        ["--profile=a --profile=b", "--profile=b", false],
        ["--disable-components=helm --disable-components=coredns", "--disable-components=coredns,helm", false],
        ["--logging=etcd=warn", "--logging=[containerd=info,etcd=warn]", false],
        ["--api-server-stop-timeout=90s", "--api-server-stop-timeout=1m30s", false],
        ["--env=A=b --force", "", false],
        ["--kubelet-extra-args=--some-token=abc", "--kubelet-extra-args=--some-token", false],
        ["--debug", "", true],
        ["--debug", "--debug=true --debug=false", true],
        ["--disable-components=helm", "--disable-components=helm,coredns", true],
        ["--kubelet-extra-args=--v=2 --kubelet-extra-args=--max-pods=9", "--kubelet-extra-args=--max-pods=9", true],
    ];
    for (const [declared, actual, differs] of cases) {
        it(`${declared} ${differs ? "differs from" : "matches"} a service with ${actual || "no flags"}`, () => {
            const args = ["k0s", "worker", ...actual.split(" ")];
            assert.equal(findDifferingFlags(args, declared.split(" ")).length > 0, differs);
        });
    }
});
