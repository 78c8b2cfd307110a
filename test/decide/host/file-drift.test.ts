import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findDriftedFiles } from "../../../provider/decide/host/file-drift";
import { desiredSha256 } from "../../../provider/model/options/files";
import type { FileOnHost } from "../../../provider/model/host";
import type { HostFile } from "../../../provider/model/inputs";
import { marker } from "../build";

const file = (content: string): HostFile => ({ content, mode: "0600", owner: "root", group: "root" });
const sum = (content: string): string => desiredSha256(file(content)) ?? "";
const found = (sum: string, changed = {}): FileOnHost => ({
    ...{ sum, mode: 0o600, owner: ["root", "0"], group: ["root", "0"] },
    ...changed,
});
const noted = marker("w1", "worker", { files: { "/a": `${sum("a")} 1 5` } });

describe("files that are not as the program says", () => {
    const cases: readonly (readonly [what: string, ...given: Parameters<typeof findDriftedFiles>, differ: boolean])[] =
        [
            ["as it was written", noted, { "/a": found(sum("a")) }, { "/a": file("a") }, false],
            ["changed by somebody", noted, { "/a": found("changed") }, { "/a": file("a") }, true],
            ["with another mode", noted, { "/a": found(sum("a"), { mode: 0o644 }) }, { "/a": file("a") }, true],
            ["with another owner", noted, { "/a": found(sum("a"), { owner: ["me", "7"] }) }, { "/a": file("a") }, true],
            [
                "whose owner the program names by number",
                ...[
                    noted,
                    { "/a": found(sum("a"), { owner: ["me", "7"] }) },
                    { "/a": { ...file("a"), owner: "7" } },
                    false,
                ],
            ] as never,
            ["taken away", noted, {}, { "/a": file("a") }, true],
            [
                "of a change that did not end, and that the program has taken back",
                noted,
                { "/a": found(sum("a")) },
                {},
                true,
            ],
            ["taken away, and not wanted any more", noted, {}, {}, false],
            ["never written by us", marker("w1", "worker"), {}, { "/a": file("a") }, false],
            [
                "of a source that nobody has read",
                noted,
                {},
                { "/a": { ...file("a"), content: undefined } as never },
                false,
            ],
        ];
    for (const [what, marked, onHost, wanted, differ] of cases) {
        it(`${differ ? "are" : "are not"} those ${what}`, () => {
            assert.deepEqual(findDriftedFiles(marked, onHost, wanted), differ ? ["/a"] : []);
        });
    }
});
