import assert from "node:assert/strict";
import { isScript } from "../../world/engine/events";
import { K0S_YAML, withSpec } from "../../world/engine/settings";
import { readConfig } from "../../world/sim/k0s/node-config";
import { describeScenes } from "../../world/engine/describe-scenes";

const start = { cp: "c1" } as const;
const withRange = (range: string) => withSpec({ api: { extraArgs: { "service-cluster-ip-range": range } } });
const WIDER = withRange("10.96.0.0/11");

describeScenes("the API server's Service range", __filename, [
    {
        title: "can be widened with a warning, but not narrowed",
        start,
        async play(scene) {
            assert.equal(await scene.preview(WIDER), "");
            await scene.up(WIDER);
            assert.match(scene.warnings, /only once a ServiceCIDR object covers them/);
            assert.match(await scene.tryUp(withRange("10.96.0.0/12")), /cannot be changed in a running cluster/);
        },
    },
    {
        title: "cannot grow over the addresses of the nodes",
        start,
        async play(scene) {
            const overNodes = withRange("10.64.0.0/10");
            assert.match(await scene.preview(overNodes), /the new range contains 10\.93\.0\.11/);
            assert.match(await scene.tryUp(overNodes), /the new range contains 10\.93\.0\.11/);
        },
    },
    {
        title: "cannot grow over the addresses of the nodes through a new controller",
        start,
        async play(scene) {
            const replaced = { ...withRange("10.64.0.0/10"), cp: "c2" };
            assert.match(await scene.preview(replaced), /the new range contains 10\.93\.0\.12/);
            assert.match(await scene.tryUp(replaced), /the new range contains 10\.93\.0\.12/);
            assert.equal(await scene.preview({ ...WIDER, cp: "c2" }), "");
        },
    },
    {
        title: "returns to its old value if a killed run is reverted",
        start,
        async play(scene) {
            const readFile = (): string => JSON.stringify(readConfig(scene.sim.getHost("c1"), K0S_YAML));
            scene.once((event) => isScript("service")(event) && event.values?.["ACTION"] === "restart", scene.kill);
            await scene.tryUp(WIDER);
            assert.match(readFile(), /10\.96\.0\.0\/11/);
            await scene.up();
            assert.doesNotMatch(readFile(), /10\.96\.0\.0\/11/);
        },
    },
]);
