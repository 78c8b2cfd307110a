import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "mocha";
import { LOADED_SCRIPTS } from "../../world/support/loaded-scripts";
import { root } from "../../world/support/root";

const FOLDER = join(root, "dist/provider/adapters/kube");

/** Runs in a process of its own: others of this one's tests have loaded the whole package. */
const PROGRAM = `
    const loaded = () => ${LOADED_SCRIPTS}.filter((file) => /client-node/.test(file));
    const { KubeRequester } = require(${JSON.stringify(join(FOLDER, "requester.js"))});
    require(${JSON.stringify(join(FOLDER, "client.js"))});
    const before = loaded();
    const send = async () => ({ status: 200, contentType: "application/json", text: '{"metadata":{"name":"n"}}' });
    new KubeRequester({ address: "c1", url: "https://localhost:6443", send })
        .request(({ core }) => core.readNode({ name: "n" }))
        .then(({ metadata }) => console.log(JSON.stringify([before, metadata.name, loaded()])));
`;

describe("client-node", () => {
    it("is loaded with the first call, as one file and without the package", () => {
        const said = execFileSync(process.execPath, ["-e", PROGRAM], { encoding: "utf8" });
        assert.deepEqual(JSON.parse(said), [[], "n", [join(FOLDER, "client-node.mjs")]]);
    });

    it("stands in that file with its licence beside it, and nothing that names where it was built", () => {
        const [first] = readFileSync(join(FOLDER, "client-node.mjs"), "utf8").split("\n", 1);
        assert.match(first ?? "", /@kubernetes\/client-node 1\.4\.\d+, Apache-2\.0: see client-node\.LICENSE\.txt/);
        assert.match(readFileSync(join(FOLDER, "client-node.LICENSE.txt"), "utf8"), /Apache License/);
        const { sources } = JSON.parse(readFileSync(join(FOLDER, "client-node.mjs.map"), "utf8")) as {
            readonly sources: readonly string[];
        };
        assert.deepEqual(
            sources.filter((source) => !source.startsWith("../")),
            [],
        );
    });
});
