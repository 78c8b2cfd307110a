import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { findEngine, parseWindowsProcess } from "../../../provider/adapters/local/engine-arguments";
import { parsePulumiCommand } from "../../../provider/model/program/pulumi-command";

const ADDRESS = "127.0.0.1:40001";
const WRAPPERS = [`volta run node provider.js ${ADDRESS}`, `/bin/sh /opt/pulumi/resource-nodejs ${ADDRESS}`];

/** `ancestors` holds the command lines from the parent upwards. */
function commandAmong(ancestors: readonly string[]) {
    const read = (id: number) => ({ parentId: id + 1, argv: (ancestors[id - 1] ?? assert.fail("hidden")).split(" ") });
    const { name, targets } = parsePulumiCommand(findEngine(1, ADDRESS, read)?.args, {});
    return [name, targets];
}

describe("the Pulumi CLI among the provider's ancestors", () => {
    for (const cli of [
        "pulumi",
        "/usr/local/bin/pulumi-3.248",
        "/usr/bin/qemu-x86_64 /root/.pulumi/bin/pulumi pulumi",
        "/usr/bin/qemu-aarch64 -L /usr/aarch64-linux-gnu -cpu max /opt/pulumi/pulumi",
        "/run/rosetta/rosetta /usr/bin/pulumi pulumi",
        "/Users/Jo Smith/.pulumi/bin/pulumi",
    ]) {
        it(`is found as \`${cli}\``, () => {
            assert.deepEqual(commandAmong([...WRAPPERS, `${cli} destroy -t a`, "make destroy"]), ["destroy", ["a"]]);
        });
    }

    it("is unknown if the system hides it", () => assert.deepEqual(commandAmong(WRAPPERS), [undefined, []]));

    it("is read from a Windows command line", () => {
        const text = '42\r\n"C:\\Program Files\\Pulumi\\pulumi.exe" destroy -m "no \\"-t\\" here" --target="a b"';
        assert.deepEqual(parseWindowsProcess(text), {
            parentId: 42,
            argv: ["C:\\Program Files\\Pulumi\\pulumi.exe", "destroy", "-m", 'no "-t" here', "--target=a b"],
        });
    });
});
