import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findWrongDisk } from "../../../provider/decide/workloads/target-disks";
import type { DirectoryFacts } from "../../../provider/model/drains/volume-moves";

describe("the target of a volume's move", () => {
    const check = (fileSystem: string, content: DirectoryFacts["content"]): string | undefined => {
        const source = { fileSystem, content: "empty" } as DirectoryFacts;
        return findWrongDisk({ path: "/data/pv", source, target: { ...source, content } });
    };

    it("is refused if it may be the volume itself, which an abandoned move would delete", () => {
        assert.match(check("fuse", "empty") ?? "", /may be one directory on both hosts/);
    });

    it("is accepted on a local disk, or if the target lacks the directory", () => {
        assert.deepEqual([check("xfs", "empty"), check("fuse", "missing")], [undefined, undefined]);
    });
});
