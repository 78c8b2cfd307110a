import assert from "node:assert/strict";
import { expandControllers } from "../../provider/inputs/controllers";
import { createNodeProvider } from "../../provider/node-provider";
import { Run } from "../../provider/run/run";
import { type RawObject, UNKNOWN } from "../../provider/model/raw-object";
import { checkedInputs, OBSERVED_OUTPUTS, storedOutputs } from "../world/support/node-builders";

describe("controllers that this process has heard of", () => {
    const ours = OBSERVED_OUTPUTS.clusterId;
    const through = (host: string) => ({ cluster: { controllers: [{ host }] } });
    const hosts = (clusterId: string | undefined, known: string[]) =>
        run.controllers
            .findLinked(clusterId, known)
            .map(({ host }) => host)
            .sort();

    const remember = (bag: RawObject) => run.controllers.remember(expandControllers(bag));

    let run: Run;
    beforeEach(() => (run = new Run()));

    it("are found by the cluster's id in any state, with the node itself where it is a working controller", () => {
        remember(storedOutputs(checkedInputs({ host: "10.0.0.12", ...through("10.0.0.11") })));
        remember(storedOutputs(checkedInputs({ host: "10.0.0.21", ...through("10.0.0.13") }, "worker")));
        remember(storedOutputs(checkedInputs({ host: "10.0.0.14", ...through("10.0.0.11") }), { status: "joining" }));
        assert.deepEqual(hosts(ours, ["10.0.0.31"]), ["10.0.0.11", "10.0.0.12", "10.0.0.13"]);
    });

    it("are found through hosts that were named together, over any number of steps", () => {
        remember(checkedInputs({ cluster: { controllers: [{ host: "b" }, { host: "c" }] } }));
        remember(checkedInputs({ cluster: { controllers: [{ host: "a" }, { host: "b" }] } }));
        remember(checkedInputs({ cluster: { controllers: [{ host: "y" }, { host: "z" }] } }));
        assert.deepEqual(hosts(undefined, ["a"]), ["b", "c"]);
    });

    it("are found for a new host when every host of the program is a new one", async () => {
        const olds = storedOutputs(checkedInputs({ host: "old1", ...through("old2") }));
        const news = checkedInputs({ host: "new1", ...through("new2") });
        run.program.recordCheck("controller", olds, news, news);
        await createNodeProvider("controller", run).diff("id", olds, news);
        assert.deepEqual(hosts(undefined, ["new1", "new2"]), ["old1", "old2"]);
    });

    it("are not taken from another cluster, although it names the same host", () => {
        remember(storedOutputs(checkedInputs({ host: "x", ...through("a") }), { clusterId: "another" }));
        assert.deepEqual(hosts(ours, ["a"]), []);
    });

    it("are never the hosts asked with, nor ones that are not known yet", () => {
        remember(storedOutputs(checkedInputs(through("a"))));
        remember({ cluster: { controllers: [{ host: UNKNOWN, connection: {} }, UNKNOWN], id: ours } });
        remember({ cluster: UNKNOWN });
        assert.deepEqual(hosts(ours, ["a", "10.0.0.12"]), []);
    });
});
