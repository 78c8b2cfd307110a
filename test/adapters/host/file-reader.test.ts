import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { FileReader } from "../../../provider/adapters/host/file-reader";
import { Deadline } from "../../../provider/basics/deadline";

const ANSWERS: Readonly<Record<string, string>> = {
    "/a": "file 5 aGVsbG8=",
    "/empty": "file 0 ",
    "/none": "absent",
    "/dir": "failed /dir is not a regular file",
    "/grown": "file 4 aGVsbG8=",
    "/sizeless": "file  aGVsbG8=",
};

describe("the files of a host", () => {
    const read = async (...groups: (readonly string[])[]): Promise<readonly [unknown[], string[]]> => {
        const stages: string[] = [];
        const reader = new FileReader("c1", async (paths, stage) => {
            stages.push(stage);
            return Buffer.from(`${paths.map((path) => ANSWERS[path]).join("\n")}\n`);
        });
        const all = groups.flatMap((paths) => {
            const deadline = Deadline.after(1000);
            return paths.map((path) => reader.read(path, deadline));
        });
        const found = await Promise.allSettled(all);
        const told = found.map((one) => (one.status === "fulfilled" ? one.value?.toString() : String(one.reason)));
        return [told, stages];
    };

    it("are read with one command if they are requested in the same tick", async () => {
        assert.deepEqual(await read(["/a", "/none", "/empty"]), [["hello", undefined, ""], ["reading /a and 2 more"]]);
    });

    it("have a command of their own for each deadline", async () => {
        assert.deepEqual(await read(["/a"], ["/none"]), [
            ["hello", undefined],
            ["reading /a", "reading /none"],
        ]);
    });

    it("fail independently", async () => {
        const [found] = await read(["/dir", "/a", "/grown", "/sizeless", "/unanswered"]);
        assert.deepEqual(found, [
            "CommandError: reading /dir on c1: /dir is not a regular file",
            "hello",
            "CommandError: reading /grown on c1: its size changed while it was read",
            "CommandError: reading /sizeless on c1: unexpected output from the host",
            "CommandError: reading /unanswered on c1: the host returned no result for the file",
        ]);
    });
});
