import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseManifestObjects } from "../../../provider/adapters/k0s/manifest-objects";
import {
    isSettled,
    mustRefuse,
    NO_EVIDENCE,
    planOtherCopy,
    planStack,
    type StackPlan,
} from "../../../provider/decide/manifests/plan-stack";
import type { StackCopy, StackFacts } from "../../../provider/decide/manifests/stack-facts";
import { isGeneratedByK0s, manifestNameOf, type ObjectId } from "../../../provider/model/machine/manifest-files";

/** In these tests, a file's checksum is the list of its objects: "xy" has x and y. Only c holds no data. */
const objectsIn = (names: string): ObjectId[] =>
    names.split("").map((name) => ({ group: "", kind: name === "c" ? "ConfigMap" : "Namespace", namespace: "", name }));

const FILES = {
    administrator: { source: "found" },
    copy: { source: "copied" },
    declared: { source: "written", entry: "declared" },
    dropped: { source: "written", entry: "dropped" },
    "dropped, never written": { source: "found", entry: "dropped" },
} as const;

function copy(
    files: Record<string, string>,
    origin: keyof typeof FILES = "administrator",
    isLeader = false,
): StackCopy {
    return {
        address: "c",
        isLeader,
        files: Object.fromEntries(Object.entries(files).map(([name, sha256]) => [name, { sha256, ...FILES[origin] }])),
    };
}

const leader = (files: Record<string, string>, origin?: keyof typeof FILES): StackCopy => copy(files, origin, true);

function factsOf(facts: Partial<StackFacts>): StackFacts {
    return {
        name: "s",
        own: undefined,
        others: [],
        isJoin: true,
        isSharedWithK0s: false,
        declared: {},
        previouslyDeclared: {},
        declaredElsewhere: [],
        knowsAllEntries: true,
        origins: {},
        ...facts,
    };
}

function plan(facts: Partial<StackFacts>, live: string, existing = ""): StackPlan {
    const bySha256 = new Map(["x", "y", "xy", "z", "c"].map((names) => [names, objectsIn(names)]));
    const unlabelled = objectsIn(existing).map((object) => ({ ...object, stack: "" }));
    return planStack(factsOf(facts), { ...NO_EVIDENCE, live: objectsIn(live), existing: unlabelled, bySha256 });
}

describe("the plan of a stack", () => {
    const successor = { ...copy({}), files: { a: { sha256: "y", ...FILES.declared, isCurrent: true } } } as const;
    const CASES: [string, Partial<StackFacts>, string, Record<string, string>, string?][] = [
        ["prefers the leader's copy", { others: [copy({ a: "xy" }), leader({ a: "x" })] }, "x", { a: "x" }],
        [
            "takes a complete copy if the leader has none",
            { others: [copy({ a: "x" }), copy({ a: "xy" })] },
            "xy",
            { a: "xy" },
        ],
        ["copies nothing of a retired stack", { others: [copy({ a: "x" })] }, "", {}],
        [
            "copies a declared stack that no leader has applied yet",
            { others: [copy({ a: "x" }, "declared")] },
            "",
            { a: "x" },
        ],
        ["copies nothing if no copy is complete", { others: [copy({ a: "x" })] }, "xy", {}, "y"],
        [
            "keeps the host's own file",
            { own: copy({ a: "xy" }), others: [leader({ a: "x", b: "z" })] },
            "xz",
            { a: "xy", b: "z" },
        ],
        [
            "replaces the copies of an interrupted join",
            { own: copy({ a: "x", b: "z" }, "copy"), others: [leader({ a: "y" })] },
            "y",
            { a: "y" },
        ],
        [
            "finds what a declared file hides of an administrator's",
            { declared: { a: "x" }, others: [leader({ a: "xy" })] },
            "xy",
            { a: "x" },
            "y",
        ],
        [
            "lets the program remove an object from its own file",
            { declared: { a: "x" }, others: [leader({ a: "xy" }, "declared")] },
            "xy",
            { a: "x" },
        ],
        [
            "takes a successor's version of a declared file",
            { others: [leader({ a: "x" }, "declared"), successor] },
            "x",
            { a: "y" },
        ],
        [
            "omits a file that every controller has dropped",
            { others: [leader({ a: "x" }, "dropped"), copy({ a: "x" }, "copy")], origins: { a: "created" } },
            "x",
            {},
        ],
        [
            "copies a dropped file that one controller declares",
            { others: [leader({ a: "x" }, "dropped"), copy({ a: "x" }, "declared")] },
            "x",
            { a: "x" },
        ],
        [
            "keeps a dropped file that another resource is about to declare",
            { isJoin: false, own: leader({ a: "x" }, "dropped"), declaredElsewhere: ["a"], origins: { a: "created" } },
            "x",
            { a: "x" },
        ],
        [
            "ignores k0s's own objects in a shared stack",
            { isSharedWithK0s: true, others: [copy({ a: "x" })] },
            "xz",
            { a: "x" },
        ],
        [
            "does not count on a new unreadable file for a live object",
            { declared: { a: "invalid" } },
            "x",
            { a: "invalid" },
            "x",
        ],
        [
            "copies an unreadable file that all copies have, even without a leader",
            { others: [copy({ a: "invalid" }), copy({ a: "invalid" })] },
            "x",
            { a: "invalid" },
        ],
        [
            "does not let another unreadable version stand in for the leader's",
            { own: copy({ a: "other" }), others: [leader({ a: "invalid" })] },
            "x",
            { a: "other" },
            "x",
        ],
    ];
    for (const [title, facts, live, files, lacking = ""] of CASES)
        it(title, () => {
            const result = plan(facts, live);
            assert.deepEqual([result.files, result.lacking], [files, objectsIn(lacking)]);
        });

    it("needs the live objects unless all copies equal the leader's and stay so", () => {
        const same = [leader({ a: "x" }), copy({ a: "x" })];
        assert.ok(isSettled(factsOf({ declared: { a: "x" }, others: same })));
        assert.ok(!isSettled(factsOf({ declared: { b: "y" }, others: same })));
        assert.ok(!isSettled(factsOf({ previouslyDeclared: { a: "x" }, others: same })));
        assert.ok(!isSettled(factsOf({ others: [...same, copy({ a: "y" })] })));
        assert.ok(!isSettled(factsOf({ others: [copy({ a: "x" })] })));
    });

    it("refuses an incomplete stack only if it is new on the controller, or the program changes it", () => {
        const refuses = (facts: Partial<StackFacts>): boolean => mustRefuse(factsOf(facts), plan(facts, "xy"));
        assert.ok(refuses({ declared: { a: "x" } }));
        assert.ok(refuses({ own: copy({}), others: [copy({ a: "x" })] }));
        assert.ok(!refuses({ others: [copy({ a: "x" })] }));
        assert.ok(!refuses({ isJoin: false, declared: { a: "x" }, own: copy({ a: "x" }, "declared") }));
    });

    it("updates another controller's copies, but not its own files", () => {
        const facts = { declared: { a: "xy", b: "z" } };
        const after = (other: StackCopy) => planOtherCopy(factsOf(facts), plan(facts, ""), other);
        assert.deepEqual(after(copy({ a: "x" }, "copy")), { a: "xy", b: "z" });
        assert.deepEqual(after(copy({ a: "x" })), { a: "x", b: "z" });
    });
});

describe("the `files` entry of a manifest", () => {
    const edit = {
        own: leader({ a: "x" }, "declared"),
        previouslyDeclared: { a: "x" },
        origins: { a: "created" },
    } as const;
    const ORIGINS: [string, Partial<StackFacts>, string, string, string | undefined][] = [
        ["creates a new file with new objects", {}, "", "", "created"],
        ["adopts an object that exists outside any stack", {}, "", "y", "adopted"],
        ["adopts an object of another file", { others: [leader({ b: "x" })] }, "x", "", "adopted"],
        ["adopts an administrator's file", { others: [leader({ a: "xy" })] }, "", "", "adopted"],
        ["adopts an inherited file", { own: leader({ a: "xy" }, "copy") }, "xy", "", "adopted"],
        ["stays the creator when an edit adds a new object", edit, "x", "", "created"],
        ["adopts an existing object that an edit adds", edit, "x", "y", "adopted"],
        ["has no origin if an earlier release wrote the file", { ...edit, origins: {} }, "x", "", undefined],
    ];
    for (const [title, facts, live, existing, origin] of ORIGINS)
        it(title, () => assert.equal(plan({ declared: { a: "xy" }, ...facts }, live, existing).origins["a"], origin));

    const created = { others: [leader({ a: "x" }, "dropped")], origins: { a: "created" } } as const;
    const FATES: [string, Partial<StackFacts>, string][] = [
        ["deletes what it has created", created, "deleted"],
        ["releases what it has adopted", { ...created, origins: { a: "adopted" } }, "released"],
        ["releases a file that an administrator has edited", { ...created, own: copy({ a: "xy" }) }, "released"],
        ["keeps a file that an unseen controller may declare", { ...created, knowsAllEntries: false }, "undecided"],
        [
            "releases an unrecorded file that it never wrote",
            { own: leader({ a: "c" }, "dropped, never written") },
            "released",
        ],
        ["releases an unrecorded file with a Namespace", { ...created, origins: {} }, "unrecorded"],
        ["deletes any other unrecorded file", { own: leader({ a: "c" }, "dropped") }, "deleted"],
    ];
    for (const [title, facts, fate] of FATES)
        it(`when dropped, ${title}`, () => assert.deepEqual(plan(facts, "xc").fates, { a: fate }));
});

describe("a manifest", () => {
    it("is a *.yaml file directly in a stack", () => {
        const names = ["s/a.yaml", "s/.a.yaml", "s/a.yml", "a.yaml", "s/t/a.yaml"];
        assert.deepEqual(
            names.flatMap((name) => manifestNameOf(`/d/manifests/${name}`, "/d") ?? []),
            names.slice(0, 2),
        );
    });

    it("is an administrator's unless k0s generates that very file", () => {
        const generated = [
            "helm/-1_helm_extension_a.yaml",
            "helm/ignored.txt",
            "etcd/etcd-crd-etcd.k0sproject.io_etcdmembers.yaml",
            "calico/calico-DaemonSet-calico-node.yaml",
            "calico_init/calico-crd-tiers.crd.projectcalico.org.yaml",
        ];
        const others = [
            "helm/chart.yaml",
            "calico/calico.yaml",
            "calico/calico-policies.yaml",
            "dns/coredns.yaml",
            "etcd/etcd-crd-backups.yaml",
        ];
        const settings = { flags: [], config: { spec: { network: { provider: "calico" } } } };
        assert.deepEqual(
            [...generated, ...others].filter((name) => isGeneratedByK0s(name, settings)),
            generated,
        );
    });

    it("is an administrator's if the controller does not run its component", () => {
        const FILES_BY_COMPONENT = {
            autopilot: "autopilot/autopilot-crd-plans.yaml",
            coredns: "coredns/coredns.yaml",
            helm: "helm/0_helm_extension_a.yaml",
            "konnectivity-server": "konnectivity/konnectivity-agent.yaml",
            "kube-proxy": "kubeproxy/kube-proxy.yaml",
            "metrics-server": "metricserver/metric_server.yaml",
            "network-provider": "kuberouter/kube-router.yaml",
            "system-rbac": "bootstraprbac/bootstrap-rbac.yaml",
            "windows-node": "windows/windows-DaemonSet-kube-proxy.yaml",
        };
        const [calico, metrics] = ["calico/calico-DaemonSet-calico-node.yaml", "metrics/pushgateway.yaml"];
        const owned = (flags: string[], provider?: string): string[] =>
            [...Object.values(FILES_BY_COMPONENT), calico, metrics].filter(
                (name) => !isGeneratedByK0s(name, { flags, config: { spec: { network: { provider } } } }),
            );
        for (const [component, name] of Object.entries(FILES_BY_COMPONENT))
            assert.deepEqual(owned(["--disable-components", `x,${component}`]), [name, calico, metrics]);
        assert.deepEqual(owned(["--enable-metrics-scraper"], "custom"), ["kuberouter/kube-router.yaml", calico]);
        assert.deepEqual(owned(["--enable-dynamic-config"]), [metrics]);
    });

    it("describes the objects of all its documents and lists", () => {
        const text =
            "# empty\n---\napiVersion: apps/v1\nkind: DeploymentList\nitems: [{ metadata: { name: 1.10, namespace: a } }]\n";
        const objects = parseManifestObjects(Buffer.from(text))?.filter(({ kind }) => kind !== "");
        assert.deepEqual(objects, [{ group: "apps", kind: "Deployment", namespace: "a", name: "1.10" }]);
        assert.equal(parseManifestObjects(Buffer.from("a: [")), undefined);
    });
});
