import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { inspectionAsHtml } from "../../cli/html";
import type { ClusterReport, MemberReport } from "../../provider/inspect";
import type { HostReport } from "../../provider/inspect/host-report";

const member = (name: string, role: MemberReport["role"], healthy = true): MemberReport => ({
    ...{ id: `${name}1`, name, addresses: [`10.0.0.${name.length}`], role, healthy },
});

const CLUSTER: ClusterReport = {
    ...{ id: "cluster-1", caFingerprint: "sha256:00", seenThrough: "10.0.0.1" },
    versions: { k0s: "v1.36.3+k0s.2", etcd: "3.6.14" },
    members: [member("c1", "leader"), member("c2", "voter", false), member("c3", "learner")],
    ghosts: [member("", "voter", false)],
    nodes: [{ name: "c1", addresses: [], ready: false, schedulable: true }],
    ...{ locks: [], operations: [], problems: ["a ghost"], canLoseController: false },
};

const HOST: HostReport = {
    ...{ name: "<w1>", host: "10.0.0.21", role: "worker", state: "refused", drift: ["label a is missing"] },
    create: { does: "join", steps: ["pre-flight", "starting k0s"], notes: [] },
    update: { refused: 'it is "foreign" & more', evidence: ["seen there"] },
};

describe("the page of an inspection", () => {
    const page = inspectionAsHtml({ hosts: [HOST], clusters: [CLUSTER, { error: "<nobody>" }] });

    it("needs nothing else, and fits a phone and paper", () => {
        assert.doesNotMatch(page, /<script|<link|\bsrc=|url\(|https?:/);
        assert.match(page, /<meta name="viewport" content="width=device-width/);
        assert.match(page, /@media print/);
    });

    it("keeps the lines of a warning and of advice apart", () => {
        const update = { refused: "no", evidence: [], advice: "Run:\n    this" };
        const lines = inspectionAsHtml({ hosts: [{ ...HOST, warnings: ["what\n  why"], update }], clusters: [] });
        assert.match(lines, /<li>what\n {2}why<\/li>[^]*<p>Run:\n {4}this<\/p>/);
        assert.match(lines, /li, \.plans p \{ white-space: pre-wrap/);
    });

    it("has a picture of the members that says who votes and who is a ghost", () => {
        const picture = /<svg.*<\/svg>/s.exec(page)?.[0] ?? "";
        assert.match(picture, /aria-label="1 of 3 voting members are healthy; quorum is 2"/);
        const seats = [...picture.matchAll(/<g class="(\w+)">.*?class="name"[^>]*>(.*?)<.*?>([^<]+)<\/text><\/g>/g)];
        assert.deepEqual(
            seats.map(([, kind, name, words]) => [kind, name, words]),
            [
                ["fine", "c1", "leader"],
                ["ill", "c2", "unhealthy"],
                ["fine", "c3", "learner"],
                ["ghost", "10.0.0.0", "ghost"],
            ],
        );
    });

    it("has the plan for each host, and takes no text for markup", () => {
        assert.match(page, /<h3>&#60;w1&#62; <span class="state refused">refused<\/span><\/h3>/);
        assert.match(page, /<h4>create: join<\/h4><ol><li>pre-flight<\/li><li>starting k0s<\/li><\/ol>/);
        assert.match(
            page,
            /<h4>update: refused<\/h4><p>it is &#34;foreign&#34; &#38; more<\/p><ul><li>seen there<\/li>/,
        );
        assert.match(page, /<pre class="wrong">&#60;nobody&#62;<\/pre>/);
        assert.equal(page.match(/<(?:nobody|w1)>/), null);
    });

    it("has first what wants somebody, and a link to each host", () => {
        const states = ["as-described", "drift", "refused", "unknown"] as const;
        const hosts = states.map((state) => ({ ...HOST, name: state, state }));
        const sorted = inspectionAsHtml({ hosts, clusters: [] });
        const named = (pattern: RegExp): unknown[] => [...sorted.matchAll(pattern)].map(([, at, name]) => [at, name]);
        const order = ["refused", "unknown", "drift", "as-described"].map((name, i) => [`host-${i}`, name]);
        assert.deepEqual(named(/<article id="(.*?)">\n<h3>(\S+)/g), order);
        assert.deepEqual(named(/<a href="#(.*?)">(\S+)/g), order);
    });

    it("shows commands as such, and where the runbook tells more", () => {
        const refused = { refused: "run `a & b`", evidence: [], advice: "Now.", topic: "quorum" } as const;
        const advised = inspectionAsHtml({ hosts: [{ ...HOST, update: refused }], clusters: [] });
        assert.match(
            advised,
            /run <code>a &#38; b<\/code>.*<p>Now\.\nSee <code>npx --no-install pulumi-mke explain quorum<\/code>\.<\/p>/,
        );
    });

    it("states whether etcd survives the failure of a controller", () => {
        assert.match(page, /etcd loses quorum if/);
        assert.match(
            inspectionAsHtml({ hosts: [], clusters: [{ ...CLUSTER, canLoseController: true }] }),
            /etcd keeps quorum if/,
        );
    });

    it("has every tag that it opens closed", () => {
        const open: string[] = [];
        for (const [, end, name = "", alone] of page.matchAll(/<(\/?)([a-z][a-z0-9]*)[^>]*?(\/?)>/g)) {
            if (alone === "/" || ["meta", "br"].includes(name)) continue;
            if (end === "/") assert.equal(open.pop(), name);
            else open.push(name);
        }
        assert.deepEqual(open, []);
    });
});
