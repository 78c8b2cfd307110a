import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as pulumi from "@pulumi/pulumi";
import { asProgram } from "../world/support/guide-program";
import { isMarkedSecret, startMocks } from "../world/support/mocks";
import { root } from "../world/support/root";

const run = () => asProgram(readFileSync(join(root, "examples/quickstart/index.ts"), "utf8"), {})();

describe("the quick start", () => {
    afterEach(() => {
        pulumi.runtime.setAllConfig({}, []);
    });

    it("declares a node for every host in the configuration", async () => {
        const registered = startMocks();
        const hosts = { "mke:controllers": JSON.stringify(["10.0.0.12", "10.0.0.13"]), "mke:workers": '["10.0.0.21"]' };
        pulumi.runtime.setAllConfig({ "mke:controller": "10.0.0.11", "mke:privateKey": "key", ...hosts }, [
            "mke:privateKey",
        ]);
        const { controllers, workers } = (await run()) as { controllers: object[]; workers: object[] };
        assert.deepEqual([controllers.length, workers.length], [2, 1]);
        await settled([controllers, workers]);
        assert.deepEqual(registered.map(({ type, name }) => `${type.split(":").at(-1) ?? ""} ${name}`).sort(), [
            "ControllerNode controller-10.0.0.12",
            "ControllerNode controller-10.0.0.13",
            "WorkerNode worker-10.0.0.21",
        ]);
        assert.ok(registered.every(({ inputs }) => isMarkedSecret(inputs["connection"])));
    });

    it("reports which setting is missing", () => {
        startMocks();
        assert.throws(run, /mke:controller/);
    });
});

function settled(outputs: object): Promise<unknown> {
    return new Promise((resolve) => pulumi.output(outputs).apply(resolve));
}
