/** Recorded states hold values that are no longer inputs. `ignoreChanges` hands those back to `check`. */
import assert from "node:assert/strict";
import * as pulumi from "@pulumi/pulumi";
import { after, before, describe, it } from "mocha";
import { createBootstrapProvider } from "../../../provider/bootstrap-provider";
import { checkJoinToken } from "../../../provider/inputs/join-token";
import { withoutHiddenInputs } from "../../../provider/model/program/hidden-inputs";
import { objectOrEmpty, type RawObject } from "../../../provider/model/raw-object";
import { encodeOutputs, readNodeOutputs } from "../../../provider/state/outputs";
import { register } from "../../world/engine/sdk-program";
import { Engine } from "../../world/support/engine";
import { setEnvironment } from "../../world/support/environment";
import { findPulumi } from "../../world/support/find-pulumi";
import { skipWithout } from "../../world/support/prerequisites";
import { controller, newRun, worker } from "../../world/support/provider";
import { TIME_LIMIT } from "../e2e/scene";
import { decrypted } from "./decrypt";
import { fit, outputsIn, resourcesIn } from "./fit";
import { allRecorded, machineIdsOf, readRecording } from "./recording";
import { declareNodes, resourceOf, type SceneName, SCENES, startMachines } from "./scenes";

const NAMES: readonly SceneName[] = [
    "joined",
    "defaults-v1",
    "retired-inputs",
    "bootstrapped",
    "join-token",
    "plugin-cluster",
];

/** The inputs that the engine passes to `check`, by the path in `ignoreChanges`. */
const IGNORED: Readonly<Record<string, (olds: RawObject, news: RawObject) => RawObject>> = {
    nothing: (_, news) => news,
    defaults: ({ defaults }, news) => ({ ...news, ...(defaults !== undefined && { defaults }) }),
    drain: ({ drain }, news) => ({ ...news, ...(drain !== undefined && { drain }) }),
    "drain.onFailure": ({ drain }, news) => {
        const { onFailure } = objectOrEmpty(drain);
        return onFailure === undefined ? news : { ...news, drain: { ...objectOrEmpty(news["drain"]), onFailure } };
    },
    "*": (olds) => olds,
};

describe("a recorded state has no changes under ignoreChanges", () => {
    let restoreEnvironment: () => void;
    before(() => {
        restoreEnvironment = setEnvironment({ PULUMI_MKE_PREVIEW: "offline" });
    });
    after(() => restoreEnvironment());

    for (const { release, name } of allRecorded()) {
        if (!["0.15.0", "0.16.0"].includes(release) || !NAMES.includes(name)) continue;
        it(`${release}, ${name}`, async () => {
            const scene = SCENES[name];
            const state = decrypted(readRecording(release, name).state);
            const { connection } = outputsIn(state, resourceOf(scene, "c1"));
            const { program } = await register("test", () => declareNodes(scene, connection), "mke");
            // A refresh rewrites the outputs in the current schema, and leaves the inputs.
            for (const isRefreshed of [false, true])
                for (const [path, handBack] of Object.entries(IGNORED)) {
                    const run = newRun();
                    for (const [resource, { type, id, inputs: olds, outputs }] of resourcesIn(state)) {
                        const news = handBack(olds, program.get(resource) ?? assert.fail(`${resource} is dropped`));
                        const title = `${resource} ignores ${path}`;
                        if (type.endsWith("JoinToken")) {
                            // Its `diff` needs a cluster, so states.test.ts covers that.
                            const { intent: _, ...inputs } = withoutHiddenInputs(news);
                            assert.deepEqual(checkJoinToken(inputs).failures, [], title);
                            continue;
                        }
                        const isNode = type.endsWith("Node");
                        const nodeProvider = type.endsWith("WorkerNode") ? worker : controller;
                        const provider = isNode ? nodeProvider : createBootstrapProvider(run);
                        const outs = isNode && isRefreshed ? encodeOutputs(readNodeOutputs(outputs)) : outputs;
                        const { inputs, failures } = await provider.check(olds, news);
                        assert.deepEqual(failures, [], title);
                        assert.equal((await provider.diff(id, outs, inputs)).changes, false, title);
                    }
                }
        });
    }
});

describe("the engine finds no changes in a recorded state under ignoreChanges", function () {
    this.timeout(TIME_LIMIT);
    before(function () {
        skipWithout(this, "pulumi");
    });

    for (const [name, ignoreChanges] of [
        ["defaults-v1", ["defaults", "drain"]],
        ["retired-inputs", ["drain"]],
        ["joined", ["drain.onFailure"]],
        ["bootstrapped", ["*"]],
    ] as const)
        it(`0.15.0, ${name}, which ignores ${ignoreChanges.join(" and ")} @long`, async () => {
            const recording = readRecording("0.15.0", name);
            const sim = await startMachines(machineIdsOf(recording));
            const engine = await Engine.start(findPulumi() ?? "", { fastStart: true });
            const program = (): Promise<void> => {
                pulumi.runtime.registerStackTransformation(({ props, opts }) => ({
                    props,
                    opts: { ...opts, ignoreChanges: [...ignoreChanges] },
                }));
                declareNodes(SCENES[name], sim.connectionArgs("c1"));
                return Promise.resolve();
            };
            try {
                await engine.importState(fit(sim, recording, decrypted(recording.state)));
                assert.deepEqual(Object.keys(await engine.preview(program)), ["same"]);
            } finally {
                await engine.close();
                await sim.close();
            }
        });
});
