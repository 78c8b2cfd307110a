import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parseManifestObjects } from "../../../provider/adapters/k0s/manifest-objects";
import {
    mustRefuse,
    planOtherCopy,
    planStack,
    type StackCopy,
    type StackFacts,
    type StackFile,
    type StackPlan,
} from "../../../provider/decide/manifests/plan-stack";
import { isGeneratedByK0s, manifestNameOf, type ObjectId } from "../../../provider/model/machine/manifest-files";

/** In these tests, a file's checksum is the list of its objects: "xy" has the objects x and y. */
const objectsIn = (names: string): ObjectId[] =>
    names.split("").map((name) => ({ group: "", kind: "Namespace", namespace: "", name }));

function copy(
    files: Record<string, string>,
    origin: StackFile["origin"] = "administrator",
    isLeader = false,
): StackCopy {
    return {
        address: "c",
        isLeader,
        files: Object.fromEntries(Object.entries(files).map(([name, sha256]) => [name, { sha256, origin }])),
    };
}

const leader = (files: Record<string, string>, origin?: StackFile["origin"]): StackCopy => copy(files, origin, true);

function factsOf(facts: Partial<StackFacts>): StackFacts {
    return {
        own: undefined,
        others: [],
        isJoin: true,
        isSharedWithK0s: false,
        declared: {},
        previouslyDeclared: {},
        isDeclaredElsewhere: () => false,
        ...facts,
    };
}

function plan(facts: Partial<StackFacts>, live: string): StackPlan {
    const bySha256 = new Map(["x", "y", "xy", "z"].map((names) => [names, objectsIn(names)]));
    return planStack(factsOf(facts), { live: objectsIn(live), bySha256 }) ?? assert.fail();
}

describe("the plan of a stack", () => {
    const successor = { ...copy({}), files: { a: { sha256: "y", origin: "declared", isCurrent: true } } } as const;
    const CASES: [string, Partial<StackFacts>, string, Record<string, string>, string?][] = [
        ["prefers the leader's copy", { others: [copy({ a: "xy" }), leader({ a: "x" })] }, "x", { a: "x" }],
        [
            "takes a complete copy if the leader has none",
            { others: [copy({ a: "x" }), copy({ a: "xy" })] },
            "xy",
            { a: "xy" },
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
            { others: [leader({ a: "x" }, "dropped"), copy({ a: "x" }, "copy")] },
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
            { isJoin: false, own: leader({ a: "x" }, "dropped"), isDeclaredElsewhere: () => true },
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
            "accepts an invalid file, with which k0s prunes nothing",
            { declared: { a: "invalid" } },
            "x",
            { a: "invalid" },
        ],
    ];
    for (const [title, facts, live, files, lacking = ""] of CASES)
        it(title, () =>
            assert.deepEqual(
                { ...plan(facts, live), deleted: [] },
                { files, deleted: [], lacking: objectsIn(lacking) },
            ),
        );

    it("needs the live objects only if the leader's copy is not kept whole", () => {
        assert.ok(planStack(factsOf({ declared: { b: "y" }, others: [leader({ a: "x" })] })));
        assert.equal(planStack(factsOf({ others: [copy({ a: "x" })] })), undefined);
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
            "calico/calico-DaemonSet-calico-node.yaml",
            "calico_init/calico-crd-tiers.crd.projectcalico.org.yaml",
        ];
        const others = ["helm/chart.yaml", "calico/calico.yaml", "calico/calico-policies.yaml", "dns/coredns.yaml"];
        assert.deepEqual([...generated, ...others].filter(isGeneratedByK0s), generated);
    });

    it("describes the objects of all its documents and lists", () => {
        const text =
            "# empty\n---\napiVersion: apps/v1\nkind: DeploymentList\nitems: [{ metadata: { name: 1.10, namespace: a } }]\n";
        const objects = parseManifestObjects(Buffer.from(text))?.filter(({ kind }) => kind !== "");
        assert.deepEqual(objects, [{ group: "apps", kind: "Deployment", namespace: "a", name: "1.10" }]);
        assert.equal(parseManifestObjects(Buffer.from("a: [")), undefined);
    });
});
