import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import {
    type DriftKind,
    driftOf,
    FIXED_DRIFT_KINDS,
    needsRebuild,
    pendingUpgradeDrift,
    summarizeDrift,
} from "../../provider/model/drift";
import { parseRemovableGhost } from "../../provider/model/cluster-drift";
import { encodeOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { storedOutputs } from "../world/support/node-builders";

/** What releases have stored, with the first release that did. Only ever add to this list. */
const RELEASED: readonly (readonly [release: string, sentence: string, kind: DriftKind])[] = [
    ["0.2.0", "an earlier change of its k0s settings was interrupted", "settings-interrupted"],
    ["0.3.0", "an upgrade of k0s did not complete", "upgrade-interrupted"],
    ["0.3.0", "upgrade pending: k0s v1.36.3+k0s.2 to v1.36.4+k0s.0", "upgrade-pending"],
    ["0.4.0", "an update of this node did not complete", "update-failed"],
    ["0.5.0", "an update of this node was deferred", "update-deferred"],
    ["0.5.0", "the maintenance of this node did not complete", "maintenance-interrupted"],
    ["0.5.0", "maintenance pending", "maintenance-pending"],
    ["0.7.0", "the node has not passed its health checks since its last change", "change-unverified"],
    ["0.11.0", "an earlier change of its k0s settings was rolled back", "settings-rolled-back"],
    ["0.1.0", "the host or its cluster could not be checked", "unchecked"],
];
const SENTENCES = RELEASED.map(([, sentence]) => sentence);

describe("stored drift", () => {
    for (const [release, sentence, kind] of RELEASED) {
        it(`is read as ${kind} if ${release} stored "${sentence}"`, () => {
            assert.deepEqual(readNodeOutputs({ drift: [sentence] }).drift, [{ kind, message: sentence }]);
        });
    }

    it("predicts a rebuild only if `state` has the prefix that 0.2.0 stored", () => {
        const drift = ["k0s is not installed"];
        assert.ok(needsRebuild(readNodeOutputs({ state: "rebuild: k0s is not installed", drift }).drift));
        assert.ok(!needsRebuild(readNodeOutputs({ state: "k0s is not installed", drift }).drift));
    });

    it("causes no update if 0.12.0 stored it as not repaired, and still names a ghost's host", () => {
        const message =
            "etcd member <unnamed> at 10.0.0.9 (bc0a586342e08da3) is dead, and no resource of this stack manages it: " +
            "3 of 4 voters are healthy, so etcd tolerates 0 more failures. " +
            "If its machine is gone for good, run `PULUMI_MKE_REMOVE_UNREACHABLE=10.0.0.9 pulumi up`";
        const { drift, reported } = readNodeOutputs({ drift: [`not repaired by up: ${message}`] });
        assert.deepEqual([drift, reported, parseRemovableGhost(message)?.hosts], [[], [message], ["10.0.0.9"]]);
    });

    it("is written only in sentences that this test pins for later releases", () => {
        const written = [...FIXED_DRIFT_KINDS.map(driftOf), pendingUpgradeDrift("v1.36.3+k0s.2", "v1.36.4+k0s.0")];
        for (const { kind, message } of written)
            assert.equal(RELEASED.find(([, sentence]) => sentence === message)?.[2], kind, message);
        assert.equal(summarizeDrift(readNodeOutputs({ drift: ["a", "b"], state: "rebuild: " }).drift), "rebuild: a; b");
    });

    it("is written back unchanged, including sentences that are not recognised", () => {
        const unknown = ["k0sworker is not running", "maintenance pending for a reason from a later release"];
        const outs = { ...storedOutputs(), state: "rebuild: all of it", drift: [...unknown, ...SENTENCES] };
        const node = readNodeOutputs(outs);
        assert.deepEqual(
            node.drift.filter(({ kind }) => kind === "other").map(({ message }) => message),
            unknown,
        );
        assert.deepEqual(encodeOutputs(node), { ...outs, repairImpact: "erase" });
    });

    it("is empty if the stored value is not a list", () => {
        for (const drift of [undefined, null, "maintenance pending", {}])
            assert.deepEqual(readNodeOutputs({ drift, state: 5 }).drift, []);
    });

    // The compiler rejects comparing a `Drift` with a string. This finds a comparison of its `message` with a literal.
    it("has its sentences quoted in no source file but model/drift.ts", () => {
        const root = join(__dirname, "..", "..", "..");
        const literals = [...SENTENCES.map((sentence) => `"${sentence}"`), '"upgrade pending', '"rebuild:'];
        const quotingFiles = ["provider", "sdk", "cli"]
            .flatMap((folder) =>
                readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((file) =>
                    join(folder, file),
                ),
            )
            .filter((file) => file.endsWith(".ts"))
            .filter((file) => {
                const source = readFileSync(join(root, file), "utf8");
                return literals.some((literal) => source.includes(literal));
            });
        assert.deepEqual(quotingFiles, [join("provider", "model", "drift.ts")]);
    });
});
