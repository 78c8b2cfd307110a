import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type VersionFacts, versionConflicts } from "../../../provider/decide/host/component-versions";
import { mkeConfig } from "../../world/support/fake-mke";
import { cluster, controlNode, node } from "../build";

const THEIRS = "v1.36.3+k0s.2";
const versions = (change: Partial<VersionFacts> = {}): VersionFacts => ({
    cluster: cluster(),
    nodeName: "c4",
    autopilotPlans: [],
    mkeConfig: undefined,
    ...change,
});
const installs = (kind: "controller" | "worker", version: string): Partial<VersionFacts> => ({
    plannedInstall: { kind, version },
});
const labelled = (name: string, version: string, role = "node-role.kubernetes.io/control-plane") =>
    node(name, { labels: { [role]: "true", "mke/version": version } });

const ofVersion = (k0sVersion: string) => {
    const { helperController, ...rest } = cluster({ controlNodes: [] });
    return { ...rest, helperController: { ...helperController, k0sVersion } };
};

const applyingOn = (name: string, minutes: number, ready = true): Partial<VersionFacts> => ({
    nodePlans: [{ name: "mke/upgrade", applying: [name] }],
    cluster: cluster({ nodes: [node(name, { ready, readySince: cluster().now - minutes * 60_000 })] }),
});

const CASES: readonly [string, Partial<VersionFacts>, RegExp | undefined][] = [
    ["a removal from a cluster that is alike", {}, undefined],
    ["a controller of the cluster's version", installs("controller", THEIRS), undefined],
    [
        "a controller of a newer patch",
        installs("controller", "v1.36.4+k0s.0"),
        /v1\.36\.4\+k0s\.0 would be installed, the cluster runs/,
    ],
    ["a controller of another build", installs("controller", "v1.36.3+k0s.1"), /would be installed/],
    ["a worker of the cluster's version", installs("worker", THEIRS), undefined],
    ["a worker of an older minor", installs("worker", "v1.35.9+k0s.0"), undefined],
    ["a worker of a newer patch", installs("worker", "v1.36.9+k0s.0"), undefined],
    ["a worker of a newer minor", installs("worker", "v1.37.0+k0s.0"), /worker's k0s v1\.37\.0\+k0s\.0 would be newer/],
    ["a worker of a newer major", installs("worker", "v2.0.0+k0s.0"), /newer/],
    ["a worker of the oldest minor that is installed", installs("worker", "v1.32.1+k0s.0"), undefined],
    [
        "a worker of an older one",
        installs("worker", "v1.31.9+k0s.0"),
        /v1\.31\.9\+k0s\.0 would be installed, .* 1\.32 or newer/,
    ],
    [
        "a controller of an older cluster",
        { ...installs("controller", "v1.31.9+k0s.0"), cluster: ofVersion("v1.31.9+k0s.0") },
        /new nodes need 1\.32 or newer/,
    ],
    ["a removal from an older cluster", { cluster: ofVersion("v1.31.9+k0s.0") }, undefined],
    ["a worker whose version says nothing", installs("worker", "latest"), /cannot be compared/],
    [
        "a controller that is one minor version behind",
        { cluster: cluster({ controlNodes: [controlNode("c2", { k0sVersion: "v1.35.4+k0s.0" })] }) },
        undefined,
    ],
    [
        "an MKE controller that differs",
        { cluster: cluster({ mke: true, controlNodes: [controlNode("c2", { k0sVersion: "v1.35.4+k0s.0" })] }) },
        /controller c2 runs k0s v1\.35\.4/,
    ],
    [
        "the target itself differing",
        { nodeName: "c2", cluster: cluster({ controlNodes: [controlNode("c2", { k0sVersion: "v1.34.4+k0s.0" })] }) },
        undefined,
    ],
    [
        "a plan nobody looked at",
        { autopilotPlans: [{ name: "autopilot", state: "" }] },
        /plan autopilot is unfinished \(not processed yet\)/,
    ],
    [
        "a plan that waits",
        { autopilotPlans: [{ name: "autopilot", state: "SchedulableWait" }] },
        /unfinished \(SchedulableWait\)/,
    ],
    ["a system upgrade of another Node", applyingOn("c1", 60), /mke\/upgrade .* is upgrading Node c1/],
    ["a system upgrade of a Node that has just joined", applyingOn("c1", 1), undefined],
    ["a system upgrade that is stuck on a dead Node", applyingOn("c1", 60, false), undefined],
    ["a system upgrade that is stuck on the target", applyingOn("c4", 60), undefined],
    ["a plan under way", { autopilotPlans: [{ name: "autopilot", state: "Schedulable" }] }, /unfinished/],
    ["a plan in a state nobody knows", { autopilotPlans: [{ name: "autopilot", state: "Resting" }] }, /unfinished/],
    [
        "plans that ended",
        {
            autopilotPlans: ["Completed", "IncompleteTargets", "Restricted", "ApplyFailed"].map((state) => ({
                name: "p",
                state,
            })),
        },
        undefined,
    ],
    ["an MKE that says nothing of upgrades", { mkeConfig: mkeConfig() }, undefined],
    ["an MKE at its version", { mkeConfig: mkeConfig({ appliedVersion: "4.2.1", phase: "Ready" }) }, undefined],
    [
        "an MKE at another version",
        { mkeConfig: mkeConfig({ appliedVersion: "v4.2.0" }) },
        /specifies version v4\.2\.1, but its status reports v4\.2\.0/,
    ],
    ["an MKE in an upgrade, by phase", { mkeConfig: mkeConfig({ phase: "Upgrading" }) }, /MkeConfig reports Upgrading/],
    [
        "an MKE in an upgrade, by condition",
        { mkeConfig: mkeConfig({ conditions: [{ type: "UpgradeInProgress", status: "True", message: "2 of 3" }] }) },
        /UpgradeInProgress: 2 of 3/,
    ],
    [
        "an MKE whose upgrade is over, by condition",
        { mkeConfig: mkeConfig({ conditions: [{ type: "Upgrading", status: "False", message: "" }] }) },
        undefined,
    ],
    [
        "nodes at MKE's version",
        { mkeConfig: mkeConfig(), cluster: cluster({ nodes: [labelled("c1", "v4.2.1"), node("c2")] }) },
        undefined,
    ],
    [
        "a controller left behind by an upgrade",
        { mkeConfig: mkeConfig(), cluster: cluster({ nodes: [labelled("c1", "v4.2.0")] }) },
        /Node c1 is at MKE v4\.2\.0, MkeConfig specifies v4\.2\.1/,
    ],
    [
        "the target left behind by an upgrade",
        { nodeName: "c1", mkeConfig: mkeConfig(), cluster: cluster({ nodes: [labelled("c1", "v4.2.0")] }) },
        undefined,
    ],
    [
        "a worker with an old label",
        { mkeConfig: mkeConfig(), cluster: cluster({ nodes: [labelled("w1", "v4.2.0", "x")] }) },
        undefined,
    ],
];

describe("versions before an operation", () => {
    for (const [what, change, words] of CASES) {
        it(`${words === undefined ? "allow" : "forbid"} ${what}`, () => {
            const found = versionConflicts(versions(change));
            if (words === undefined) assert.deepEqual(found, []);
            else assert.match(found.join("; "), words);
        });
    }
});
