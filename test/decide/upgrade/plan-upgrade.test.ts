import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { planTurn, type TurnPlan, type TurnSituation } from "../../../provider/decide/rollout/plan-node-update";
import { computeChanges } from "../../../provider/decide/tasks/changes";
import { address, BINARY, cluster, controllerHost, controlNode, marker, member, node, workerHost } from "../build";
import type { RawObject } from "../../../provider/model/raw-object";
import type { ClusterFacts } from "../../../provider/model/cluster";
import { versionProblems } from "../../../provider/decide/health/cluster-health";
import { compareVersions } from "../../../provider/model/versions/k0s-version";
import {
    parseUpgradeRecord,
    CLUSTER_UPGRADE_ANNOTATION,
    NODE_UPGRADING_ANNOTATION,
} from "../../../provider/model/versions/upgrade";
import { requireConvertedDropIns } from "../../../provider/preview/upgrade-drop-ins";
import { check, completeInputs } from "../../../provider/inputs/check";
import { readNodeOutputs } from "../../../provider/state/outputs";
import { requireUpgradePath } from "../../../provider/state/pending-upgrade";

const TARGET = "v1.36.4+k0s.0";
const CONTROLLERS = ["c1", "c2", "c3"];
const BASE = cluster();
const UPGRADED = {
    helperController: { ...BASE.helperController, k0sVersion: TARGET },
    controlNodes: CONTROLLERS.map((name) => controlNode(name, { k0sVersion: TARGET })),
};

function decide(
    name: string,
    facts: Partial<ClusterFacts>,
    change: Partial<TurnSituation> = {},
): ReturnType<typeof planTurn> {
    const kind = name.startsWith("w") ? "worker" : "controller";
    const inputs = completeInputs(kind, {});
    const host = (kind === "worker" ? workerHost : controllerHost)(name, { marker: marker(name, kind) });
    return planTurn({
        target: TARGET,
        inputs,
        host,
        cluster: { ...BASE, ...facts },
        nodeName: name,
        peerAddress: address(name),
        repair: { drift: [], action: "nothing", uncordon: false, shouldRecheck: false },
        changes: computeChanges(inputs, host),
        previous: inputs,
        declared: [],
        rollback: undefined,
        api: {},
        postponesMaintenance: false,
        stoppedAt: undefined,
        inProgress: [],
        departing: { nodeNames: [], memberIds: [] },
        ...change,
    });
}

function planned(...args: Parameters<typeof decide>): TurnPlan {
    const plan = decide(...args);
    assert.ok("upgrade" in plan && plan.upgrade !== undefined);
    return plan;
}

function blockers(...args: Parameters<typeof decide>): string {
    return planned(...args)
        .blockers.map(({ what }) => what)
        .join("; ");
}

describe("planning an upgrade", () => {
    for (const [title, facts, expected] of [
        ["MKE", { mke: true }, /mkectl upgrade/],
        ["controllers of unknown version", { controlNodes: [] }, /autopilot/],
        [
            "to leave a kubelet four minors behind",
            { nodes: [node("w1", { kubeletVersion: "v1.32.9+k0s" })] },
            /Node w1/,
        ],
    ] as const) {
        it(`refuses ${title}`, () => {
            const plan = decide("c3", facts);
            assert.ok("kind" in plan);
            assert.match(plan.what, expected);
        });
    }

    it("leaves a newer node alone", () => {
        const plan = decide("c3", {}, { target: "v1.36.1+k0s.0" });
        assert.deepEqual(plan, { ...plan, upgrade: undefined, isVoluntary: false });
    });

    it("defers a controller for an unhealthy member, but not for a broken worker", () => {
        assert.match(
            blockers("c3", { members: [member("c1"), member("c2", { health: "unhealthy" }), member("c3")] }),
            /c2/,
        );
        assert.equal(
            blockers("c3", {
                nodes: [node("w1", { ready: false, annotations: { [NODE_UPGRADING_ANNOTATION]: TARGET } })],
            }),
            "",
        );
    });

    it("defers a worker behind an unfinished upgrade, unless this run is performing it", () => {
        const facts = {
            ...UPGRADED,
            nodes: [node("w1"), node("w2", { annotations: { [NODE_UPGRADING_ANNOTATION]: TARGET } })],
        };
        assert.match(blockers("w1", facts), /Node w2 has not completed/);
        assert.equal(blockers("w1", facts, { inProgress: ["w2"] }), "");
    });

    it("counts NotReady workers against maxUnavailable", () => {
        const facts = {
            ...UPGRADED,
            nodes: [node("w1"), node("w2", { ready: false, annotations: { "pulumi-mke/pool": "a" } })],
        };
        const within = (maxUnavailable: number): string =>
            blockers("w1", facts, { inputs: completeInputs("worker", { pool: { name: "a", maxUnavailable } }) });
        assert.deepEqual([within(1), within(2)], ["maxUnavailable is used up by w2", ""]);
    });

    it("drains only if another Node could take the pods", () => {
        const others = [
            node("w2"),
            node("w2", { unschedulable: true }),
            node("c1", { taints: [{ key: "control-plane", effect: "NoSchedule" }] }),
        ];
        assert.deepEqual(
            others.map((other) => planned("w1", { nodes: [node("w1"), other] }).drain),
            [true, false, false],
        );
    });

    it("tolerates only the controller versions in a valid record on MKE", () => {
        const problems = (text: string): number => {
            const upgrade = parseUpgradeRecord({ [CLUSTER_UPGRADE_ANNOTATION]: text });
            const facts = {
                ...BASE,
                mke: true,
                controlNodes: [controlNode("c2", { k0sVersion: TARGET })],
                ...(upgrade && { upgrade }),
            };
            return versionProblems(facts, { nodeNames: [], memberIds: [] }).length;
        };
        const records = [TARGET, "v1.36.9+k0s.0"].map((to) =>
            JSON.stringify({ owner: "a", versions: [BINARY.version, to] }),
        );
        assert.deepEqual([...records, "{", "null"].map(problems), [0, 1, 1, 1]);
    });
});

describe("upgrade paths", () => {
    it("order versions by number, prerelease and build", () => {
        const sorted = ["v1.35.9+k0s.0", "v1.35.10+k0s.0", "v1.36.0-rc.1+k0s.0", "v1.36.0+k0s.2", "v1.36.0+k0s.10"];
        assert.deepEqual(sorted.toReversed().sort(compareVersions), sorted);
    });

    it("recognise containerd 1 drop-ins, but not comments or nested keys", async () => {
        const preview = (content: string): Promise<void> =>
            requireConvertedDropIns(readNodeOutputs({ k0sVersion: "v1.35.2+k0s.0" }), {
                upgrade: "in-place",
                k0s: { version: TARGET },
                files: { "/etc/k0s/containerd.d/a.toml": { content } },
            });
        for (const content of ["version=2 # old", '[plugins."io.containerd.grpc.v1.cri".registry]'])
            await assert.rejects(preview(content), { topic: "upgrade-refused", message: /a\.toml/ });
        await preview("# version = 2\nversion = 3");
        await preview("[a]\nversion = 2");
        await preview('disabled_plugins = [\n"io.containerd.grpc.v1.cri",\n]');
    });

    it("fail the preview only if the target changes, so that a refresh still works", () => {
        const news = { upgrade: "in-place", k0s: { version: TARGET } };
        const update = (olds: RawObject, inputs: RawObject) => () =>
            requireUpgradePath(readNodeOutputs(olds), inputs, { replaces: [] });
        assert.throws(update({ k0sVersion: "v1.34.3+k0s.0" }, news), { topic: "upgrade-refused" });
        assert.doesNotThrow(update({ ...news, k0sVersion: "v1.34.3+k0s.0" }, news));
    });

    it("let a replaced worker skip minor versions, but not go back, and no controller", () => {
        const news = { upgrade: "in-place", k0s: { version: TARGET } };
        const replace = (role: string, k0sVersion: string) => () =>
            requireUpgradePath(readNodeOutputs({ role, k0sVersion }), { ...news, role }, { replaces: ["host"] });
        assert.doesNotThrow(replace("worker", "v1.33.8+k0s.0"));
        assert.throws(replace("worker", "v1.36.5+k0s.0"), /downgrade/);
        assert.throws(replace("controller+worker", "v1.34.3+k0s.0"), /skips a minor/);
    });

    it("need a complete target version", () => {
        const fails = (k0s: object): boolean =>
            check("worker", { upgrade: "in-place", k0s }).failures.some(({ property }) => property === "k0s.version");
        assert.deepEqual([{}, { version: "v1.36.4" }, { version: TARGET }].map(fails), [true, true, false]);
    });
});
