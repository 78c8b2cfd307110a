import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { differingSharedFlags, inheritedSharedFlags } from "../../../provider/decide/host/shared-flags";

const HELPER = [
    "controller",
    "--config=/etc/k0s/k0s.yaml",
    "--data-dir=/data",
    "--enable-worker=true",
    "--no-taints=true",
    "--enable-dynamic-config=true",
    "--disable-components=metrics-server,helm",
    "--feature-gates=IPv6SingleStack=true",
    "--enable-metrics-scraper",
    "--profile=big",
];
const handedOn = (installFlags: readonly string[] = [], helperArgs: readonly string[] = HELPER): string[] =>
    inheritedSharedFlags({ helperArgs, installFlags, role: "controller" });

describe("flags that all controllers share", () => {
    it("are the only flags that a joining controller inherits from the helper", () => {
        assert.deepEqual(handedOn(), [
            "--enable-dynamic-config",
            "--disable-components=metrics-server,helm",
            "--feature-gates=IPv6SingleStack=true",
            "--enable-metrics-scraper",
        ]);
        assert.deepEqual(inheritedSharedFlags({ helperArgs: HELPER, installFlags: [], role: "worker" }), []);
    });

    it("are overridden by the program's flags", () => {
        const own = handedOn(["--disable-components=helm", "--enable-dynamic-config=false"]);
        assert.deepEqual(own, ["--feature-gates=IPv6SingleStack=true", "--enable-metrics-scraper"]);
    });

    it("are also found in two words, or given twice", () => {
        const args = ["controller", "--disable-components", "helm", "--disable-components=metrics-server"];
        assert.deepEqual(handedOn([], args), ["--disable-components=helm", "--disable-components=metrics-server"]);
    });

    it("are compared by meaning, except those that the program sets", () => {
        const differ = (own: readonly string[], installFlags: readonly string[] = []): string[] =>
            differingSharedFlags(own, { helperArgs: HELPER, installFlags });
        const alike = [
            ...HELPER.slice(0, 5),
            "--enable-dynamic-config",
            "--disable-components=helm",
            ...HELPER.slice(7),
        ];
        assert.deepEqual(differ([...alike, "--disable-components=metrics-server"]), []);
        assert.deepEqual(differ(["controller", "--enable-dynamic-config=false"]), [
            "--enable-dynamic-config",
            "--feature-gates",
            "--disable-components",
            "--enable-metrics-scraper",
        ]);
        assert.deepEqual(differ(alike, ["--disable-components=helm"]), []);
    });
});
