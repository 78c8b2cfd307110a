import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { type Drift, type DriftKind, FIXED_DRIFT_KINDS, driftOf, needsRebuild } from "../../provider/model/drift";
import { describeDrift, summarizeDrift, WORDINGS } from "../../provider/model/drift-sentences";
import { encodeOutputs, readNodeOutputs } from "../../provider/state/outputs";
import { storedOutputs } from "../world/support/node-builders";

/** What releases have stored, with a release that did. Only ever add to this list. */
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
    [
        "0.11.0",
        `an unfinished upgrade left the controllers on k0s v1 and v2; to finish it, set k0s.version to v2 with upgrade: "in-place"`,
        "upgrade-abandoned",
    ],
    ["0.12.0", "spec.api.sans in k0s.yaml differs from the program", "field"],
    [
        "0.12.0",
        "spec.api.sans in the ClusterConfig object differs from the program (on MKE, `mkectl apply` writes it too)",
        "cluster-field",
    ],
    [
        "0.12.0",
        "etcd member c4 at 10.0.0.4 (a1) is dead, and no resource of this stack manages it: 3 of 4 voters are healthy, so etcd tolerates 0 more failures. Repair or remove it in the stack b",
        "foreign-ghost",
    ],
    ["0.13.0", "the API server of c1 is not ready, or its port is closed to another controller", "api-unreachable"],
    ["0.13.0", "the configuration /etc/k0s/k0s.yaml is missing", "config-missing"],
    [
        "0.13.0",
        "/etc/audit.yaml is missing, and spec.api.extraArgs.audit-policy-file refers to it",
        "reference-missing",
    ],
    ["0.13.0", "spec.api.port in k0s.yaml differs from the running k0s", "edited-field"],
    ["0.13.0", "k0s would reject the containerd drop-in /etc/k0s/containerd.d/a.toml", "drop-in-invalid"],
    [
        "0.13.0",
        'the cluster has the worker w2 (10.0.0.2), whose join as "w2" was interrupted before Pulumi stored it',
        "unstored-join",
    ],
    [
        "0.13.0",
        "the cluster has not been checked for the controller on 10.0.0.3, whose join was interrupted before Pulumi stored it",
        "unchecked-join",
    ],
    ["0.14.0", "on c1, /readyz is not ok: the API server fails etcd, log", "api-unready"],
    ["0.16.0", "c1 awaits its deletion, which `pulumi up` completes unless the program keeps the node", "undeleted"],
];
const SENTENCES = RELEASED.map(([, sentence]) => sentence);

describe("stored drift", () => {
    for (const [release, sentence, kind] of RELEASED) {
        it(`is read as ${kind} if ${release} stored "${sentence}"`, () => {
            const entries = readNodeOutputs({ drift: [sentence] }).drift;
            assert.deepEqual(
                entries.map((entry) => [entry.kind, describeDrift(entry)]),
                [[kind, sentence]],
            );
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
        const [ghost] = reported ?? [];
        assert.ok(ghost?.kind === "ghost");
        assert.deepEqual([drift, reported?.map(describeDrift), ghost.hosts], [[], [message], "10.0.0.9"]);
    });

    it("is written only in sentences that this test pins for later releases", () => {
        const pending: Drift = { kind: "upgrade-pending", subject: "v1.36.4+k0s.0", from: "v1.36.3+k0s.2" };
        for (const entry of [...FIXED_DRIFT_KINDS.map(driftOf), pending])
            assert.equal(RELEASED.find(([, sentence]) => sentence === describeDrift(entry))?.[2], entry.kind);
        assert.equal(summarizeDrift(readNodeOutputs({ drift: ["a", "b"], state: "rebuild: " }).drift), "rebuild: a; b");
    });

    it("is read back with the kind and the values from which it was written, in each wording", () => {
        for (const [kind, wordings] of Object.entries(WORDINGS))
            for (const wording of wordings) {
                const names = wording.match(/(?<=\{)\w+(?=\})/g) ?? [];
                const values = Object.fromEntries(names.map((name) => [name, `$&{${name}}.[a]`]));
                const stored = wording.replace(/\{(\w+)\}/g, (_, name: string) => values[name] ?? "");
                const entry = { kind, ...values } as Drift;
                assert.deepEqual(readNodeOutputs({ drift: [stored] }).drift, [{ ...entry, stored }]);
                if (wording === wordings[0]) assert.equal(describeDrift(entry), stored);
            }
    });

    it("is written back unchanged, including sentences that are not recognised", () => {
        const unknown = ["k0sworker is not running", "maintenance pending for a reason from a later release"];
        const outs = { ...storedOutputs(), state: "rebuild: all of it", drift: [...unknown, ...SENTENCES] };
        const node = readNodeOutputs(outs);
        assert.deepEqual(node.drift.filter(({ kind }) => kind === "other").map(describeDrift), unknown);
        assert.deepEqual(encodeOutputs(node), { ...outs, repairImpact: "erase" });
    });

    it("is empty if the stored value is not a list", () => {
        for (const drift of [undefined, null, "maintenance pending", {}])
            assert.deepEqual(readNodeOutputs({ drift, state: 5 }).drift, []);
    });

    // The compiler rejects comparing a `Drift` with a string. This finds a comparison of its sentence with a literal.
    it("has its sentences quoted in no source file but model/drift-sentences.ts", () => {
        const literals = [...SENTENCES.map((sentence) => `"${sentence}"`), '"upgrade pending', '"rebuild:'];
        assert.deepEqual(sourcesWith(literals), [join("provider", "model", "drift-sentences.ts")]);
    });

    it("is parsed only when stored outputs are read", () => {
        assert.deepEqual(sourcesWith(["parseStoredDrift(", "parseReportedDrift(", "WORDINGS"]).sort(), [
            join("provider", "model", "drift-sentences.ts"),
            join("provider", "state", "outputs.ts"),
        ]);
    });
});

function sourcesWith(texts: readonly string[]): string[] {
    const root = join(__dirname, "..", "..", "..");
    return ["provider", "sdk", "cli"]
        .flatMap((folder) =>
            readdirSync(join(root, folder), { recursive: true, encoding: "utf8" }).map((file) => join(folder, file)),
        )
        .filter((file) => file.endsWith(".ts"))
        .filter((file) => {
            const source = readFileSync(join(root, file), "utf8");
            return texts.some((text) => source.includes(text));
        });
}
