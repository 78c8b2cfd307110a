/**
 * Random edits of machines, with a failing cloud and random flags. The guards run in the program and depend on the
 * engine's order of steps, so this mode uses the real Pulumi CLI and real time.
 */
import assert from "node:assert/strict";
import { messageOf } from "../../../../provider/basics/errors";
import { type EndToEndScene, startScene } from "../../support/engine-scene";
import { findPulumi } from "../../support/find-pulumi";
import type { Mode, TrialOptions } from "../driver";
import { Site } from "../machine-site";
import { TrialRandom } from "../random";

const RUNS = 4;

export const machinesMode: Mode = async (options) => {
    const cli = findPulumi() ?? assert.fail("--mode machines needs the Pulumi CLI");
    const random = new TrialRandom(options);
    const [trace, violations]: [string[], string[]] = [[], []];
    let scene: EndToEndScene | undefined;
    try {
        using site = await Site.start(async (...args) => (scene = await startScene(cli, ...args)), "c1 c2 c3 w1");
        await play(site, random, trace, options);
        site.sim.assertInvariants();
    } catch (error) {
        violations.push(messageOf(error));
    }
    await scene?.close();
    return { violations, trace, steps: random.steps, testedCases: [], adviceFollowed: [] };
};

async function play(site: Site, random: TrialRandom, trace: string[], { totals }: TrialOptions): Promise<void> {
    const { engine, cloud, names } = site;
    const [images, inputs]: [Record<string, string>, Record<string, string>] = [{}, {}];
    const program = site.program({ images, inputs });
    const mostAway = site.stopOnUpdate();
    const assertSafe = () => {
        assert.deepEqual(site.endedWithK0s(), [], `deleted the machines of nodes: ${site.endedWithK0s().join()}`);
        assert.ok(mostAway() <= 1, "stopped several machines of one role at once");
    };
    await engine.up(program);
    const urns = await Promise.all(names.flatMap((name) => [site.machineUrn(name), engine.urnOf(name)]));

    for (let run = 0; run < RUNS; run += 1) {
        if (!random.step()) continue;
        if (random.chance(0.25)) inputs["instanceType"] = `size-${run}`;
        for (const name of names.filter(() => random.chance(0.3))) images[name] = `${name}-${run}`;
        cloud.missingImages.clear();
        for (const image of Object.values(images)) if (random.chance(0.4)) cloud.missingImages.add(image);
        const some = [random.pick(urns), random.pick(urns)];
        const flags = {
            continueOnError: random.chance(0.7),
            ...random.pick([{}, { target: some }, { exclude: some }]),
        };
        trace.push(JSON.stringify({ images, inputs, missing: [...cloud.missingImages], flags }));
        await engine.up(program, flags).catch(() => trace.push("failed"));
        totals.operations += names.length;
        assertSafe();
    }

    cloud.missingImages.clear();
    await engine.up(program).catch(async (error: unknown) => {
        const [command = assert.fail(String(error))] = /pulumi up --exclude .*/.exec(String(error)) ?? [];
        await engine.up(program, { exclude: command.match(/urn:[^ ']+/g) ?? [] });
        await engine.up(program);
    });
    assertSafe();
    assert.deepEqual(await engine.preview(program), { same: 1 + 2 * names.length });
    assert.equal(site.sim.memberNames().length, 3);
}
