import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { parsePulumiCommand } from "../../../provider/model/program/pulumi-command";
import { findSpared, findUnresolvedExclusion, matchesUrn } from "../../../provider/model/program/selection";
import { parseStackExport } from "../../../provider/model/program/stack-state";

const urn = (name: string): string => `urn:pulumi:prod::infra::acme:index:Thing::${name}`;

const RESOURCES = {
    vm: {},
    cp: { custom: false },
    c1: { parent: urn("cp"), dependencies: [urn("vm")] },
    pool: { custom: false },
    w1: { parent: urn("pool"), propertyDependencies: { cluster: [urn("c1")] } },
    k8s: { dependencies: [urn("c1")] },
    db: { provider: `${urn("k8s")}::0b1c` },
    job: { dependencies: [urn("pool")] },
    disk: { deletedWith: urn("vm") },
};

function stateWith(protectedName?: string) {
    const resources = Object.entries(RESOURCES).map(([name, fields]) => ({
        ...{ urn: urn(name), custom: true, protect: name === protectedName },
        ...fields,
    }));
    const state = parseStackExport(JSON.stringify({ deployment: { resources } }));
    return "resources" in state ? state.resources : assert.fail(state.unreadable);
}

const parse = (command: string) => parsePulumiCommand(command.split(" "), {});

describe("the resources that outlast a Pulumi command", () => {
    for (const [command, expected, protectedName] of [
        ["destroy", ""],
        ["destroy -t **::w1", "vm cp c1 pool k8s db job disk"],
        ["destroy -t **::cp --target-dependents", "vm pool job disk"],
        ["destroy -t **::vm --target-dependents", "cp pool job"],
        ["destroy -x **::pool", "pool"],
        ["destroy -x **::db", "vm cp c1 k8s db"],
        ["destroy -x **::job", "vm cp c1 pool w1 job"],
        ["destroy --exclude-protected", "vm cp c1 k8s db", "db"],
        ["destroy --exclude-protected", "vm disk", "disk"],
        ["destroy --skip-preview", "vm cp c1 k8s db", "db"],
        ["destroy --ignore-protect", "", "db"],
    ] as const) {
        it(`are [${expected}] for \`${command}\` with ${protectedName ?? "nothing"} protected`, () => {
            const whySpared = findSpared(parse(command), stateWith(protectedName));
            const spared = Object.keys(RESOURCES).filter((name) => whySpared(urn(name)) !== undefined);
            assert.equal(spared.join(" "), expected);
        });
    }

    it("are unknown if the state does not show what an exclusion refers to", () => {
        const flagOf = (command: string, state = stateWith("db")) => findUnresolvedExclusion(parse(command), state);
        assert.equal(flagOf("destroy -x **::db --exclude-protected"), undefined);
        assert.equal(flagOf("destroy -x **::db -x other"), "--exclude");
        assert.equal(flagOf("up --exclude **::vm"), "--exclude");
        assert.equal(flagOf("destroy --exclude-protected", []), "--exclude-protected");
    });

    it("are matched with `*` within a part of the URN, and with `**` across parts", () => {
        const matches = ["**::10.*", "*::10.0.0.1", "**::1..0.0.1"].map((one) => matchesUrn([one], urn("10.0.0.1")));
        assert.deepEqual(matches, [true, false, false]);
    });
});
