import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { isTargeted, parsePulumiCommand, type PulumiCommand } from "../../../provider/model/program/pulumi-command";

const DESTROY: PulumiCommand = {
    name: "destroy",
    targets: [],
    includesDependents: false,
    excludes: [],
    excludesProtected: false,
    ignoresProtect: false,
};

/** The arguments, how the result differs from a plain `destroy`, and the `PULUMI_OPTION_*` variables. */
const CASES: [string, Partial<PulumiCommand>, Record<string, string>?][] = [
    ["destroy -r=true", {}],
    ["destroy -yr=true -y=true -e=t -p1 -v=3 -sstaging -Cnext", {}],
    ["destroy -r --refresh --suppress-permalink -t a", { targets: ["a"] }],
    ["destroy -m -t --message --target --config-file -x", {}],
    ["destroy -rt a -ytb -t=c --target=d=e --target f,g", { targets: ["a", "b", "c", "d=e", "f,g"] }],
    ["destroy --target==a", { targets: ["=a"] }],
    ["destroy -x a --exclude b", { excludes: ["a", "b"] }],
    ["destroy --exclude urn::my db -y", { excludes: ["urn::my db"] }],
    ["destroy -m drop w2 -- unused -t a", { targets: ["a"] }],
    ["down --exclude-protected", { excludesProtected: true }],
    ["dn --exclude-protected=T", { excludesProtected: true }],
    ["destroy --exclude-protected --exclude-protected=0", {}],
    ["destroy --ignore-protect --target-dependents=True", { ignoresProtect: true, includesDependents: true }],
    ["destroy --preview-only", {}],
    ["-C up --color never destroy", {}],
    ["update -s destroy --target-replace a --replace b", { name: "up", targets: ["a"] }],
    ["pre -m down", { name: "preview" }],
    ["stack export", { name: undefined }],
    ["destroy -t c", { targets: ["a", "b", "c"] }, { TARGET: "a,b" }],
    ["destroy", { excludes: ["a,b", 'c"d'] }, { EXCLUDE: '"a,b","c""d"\ne' }],
    ["destroy", { excludes: ['a,b"c'] }, { EXCLUDE: 'a,b"c' }],
    ["destroy", {}, { TARGET: "", TARGET_REPLACE: "a", EXCLUDE_PROTECTED: "t" }],
    ["destroy", { excludesProtected: true }, { EXCLUDE_PROTECTED: "tRue" }],
    ["destroy --exclude-protected=false", {}, { EXCLUDE_PROTECTED: "1" }],
    ["up", { name: "up" }, { EXCLUDE_PROTECTED: "1", PREVIEW_ONLY: "1" }],
];

describe("the command of the Pulumi CLI", () => {
    for (const [args, expected, options = {}] of CASES) {
        it(`is read from \`${args}\` and the variables ${JSON.stringify(options)}`, () => {
            const env = Object.fromEntries(Object.entries(options).map(([name, v]) => [`PULUMI_OPTION_${name}`, v]));
            assert.deepEqual(parsePulumiCommand(args.split(" "), env), { ...DESTROY, ...expected });
        });
    }

    it("is targeted by a variable even if its arguments are unknown", () => {
        const commands = [{}, { PULUMI_OPTION_EXCLUDE_PROTECTED: "1" }].map((env) =>
            parsePulumiCommand(undefined, env),
        );
        assert.deepEqual(commands.map(isTargeted), [false, true]);
    });
});
