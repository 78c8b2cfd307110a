import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { acceptDegradedAdvice, allowSettingsAdvice, permitRemovalAdvice } from "../../provider/model/waivers";

const PROVIDER = join(__dirname, "../../../provider");

describe("advice that offers a waiver", () => {
    it("states that accepting a degraded node also gives up its volumes, its checks and the rollback", () => {
        const [purpose, command, ...cost] = acceptDegradedAdvice("To continue", ["w1", "w2", "w1"]).split("\n");
        assert.equal(purpose, "To continue, run:");
        assert.equal(command, "    PULUMI_MKE_ACCEPT_DEGRADED=w1,w2 pulumi up");
        for (const loss of [/volumes.*data.*lost/, /pods/, /health checks/, /rollback/, /encryption keys/])
            assert.match(cost.join("\n"), loss);
    });

    it("states what the removal of a dead host and the change of a fixed setting give up", () => {
        assert.match(
            permitRemovalAdvice("If it is gone", ["10.0.0.1"], "--refresh"),
            /^ {4}PULUMI_MKE_REMOVE_UNREACHABLE=10\.0\.0\.1 pulumi up --refresh\n.*gives up the data/m,
        );
        assert.match(
            allowSettingsAdvice("To migrate", ["spec.network.podCIDR"]),
            /^ {4}PULUMI_MKE_ALLOW_SETTING_CHANGE=spec\.network\.podCIDR pulumi up\n.*can break the cluster/m,
        );
    });

    it("is built only in waivers.ts, so that no message offers a waiver without its cost", () => {
        const assignment = /(ACCEPT_DEGRADED|ALLOW_SETTING|REMOVE_UNREACHABLE)\w*\}?=|removeUnreachableCommand\(/;
        const files = readdirSync(PROVIDER, { recursive: true, encoding: "utf8" }).filter(
            (file) => file.endsWith(".ts") && assignment.test(readFileSync(join(PROVIDER, file), "utf8")),
        );
        // A ghost's command is part of the `drift` output, whose sentences are fixed.
        assert.deepEqual(files.sort(), ["decide/inventory/ghosts.ts", "model/program/intent.ts", "model/waivers.ts"]);
    });
});
