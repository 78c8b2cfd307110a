/**
 * Random edits of machines, with a failing cloud and random flags. The guards run in the program and need the real
 * engine's order of steps, so this is no mode of the simulated engine's soak. `SOAK_SEED` adds a seed.
 */
import assert from "node:assert/strict";
import { it } from "mocha";
import { TrialRandom } from "../../world/soak/random";
import { describeEngine } from "../e2e/scene";
import { Site } from "./machine-site";

const RUNS = 4;
const SEEDS = [1, 2, 3, ...(process.env["SOAK_SEED"] === undefined ? [] : [Number(process.env["SOAK_SEED"])])];

describeEngine("random runs that change machines", (start) => {
    for (const seed of SEEDS)
        it(`never delete the machine of a node or stop two at once, and converge: seed ${seed} @long`, async () => {
            using site = await Site.start(start, "c1 c2 c3 w1");
            const { engine, cloud, names } = site;
            const random = new TrialRandom({ seed });
            const [images, inputs, trace]: [Record<string, string>, Record<string, string>, unknown[]] = [{}, {}, []];
            const program = site.program({ images, inputs });
            const mostAway = site.stopOnUpdate();
            const assertSafe = () =>
                assert.deepEqual([site.endedWithK0s(), mostAway() <= 1], [[], true], JSON.stringify(trace));
            await engine.up(program);
            const urns = await Promise.all(names.flatMap((name) => [site.machineUrn(name), engine.urnOf(name)]));

            for (let run = 0; run < RUNS; run += 1) {
                if (random.chance(0.25)) inputs["instanceType"] = `size-${run}`;
                for (const name of names.filter(() => random.chance(0.3))) images[name] = `${name}-${run}`;
                cloud.missingImages.clear();
                for (const image of Object.values(images)) if (random.chance(0.4)) cloud.missingImages.add(image);
                const some = [random.pick(urns), random.pick(urns)];
                const flags = {
                    continueOnError: random.chance(0.7),
                    ...random.pick([{}, { target: some }, { exclude: some }]),
                };
                trace.push(structuredClone({ images, inputs, missing: [...cloud.missingImages], flags }));
                await engine.up(program, flags).catch(() => trace.push("failed"));
                assertSafe();
            }

            cloud.missingImages.clear();
            await engine.up(program).catch(async (error: unknown) => {
                const [command = assert.fail(String(error))] = /pulumi up --exclude .*/.exec(String(error)) ?? [];
                await engine.up(program, { exclude: command.match(/urn:[^ ']+/g) ?? [] });
                await engine.up(program);
            });
            assertSafe();
            assert.deepEqual(await engine.preview(program), { same: 1 + 2 * names.length }, JSON.stringify(trace));
            assert.equal(site.sim.memberNames().length, 3);
        });
});
