/**
 * `--mode manifests`: an administrator adds manifests to some controllers. The program then replaces controllers, and adds
 * and drops manifests in the same stacks, in runs that may be killed. k0s must prune only what the program has dropped.
 */
import { Scene } from "../../engine/scene";
import { declaring, writeManifest } from "../../engine/stack-files";
import { Stacks } from "../../sim/k0s/stacks";
import { type Mode, runTrial, SCANNED_OUTPUT } from "../driver";

const RESOURCES = ["c1", "c2", "c3"];
const ROUNDS = 4;
const STEPS = { update: 40, replacement: 150 };

export const manifestsMode: Mode = (options) =>
    runTrial(options, async (trial) => {
        const { sim, stack, random, checker } = trial;
        const scene = await Scene.adopt(sim, stack, { plain: true, cp: "c1 c2 c3", pools: {}, balancer: "spread" });
        const stacks = new Stacks(sim.world);
        const holders = random.pick(["c1 c2 c3", "c1", "c1 c3"]);
        for (const manifest of ["platform/shop", "platform/billing"]) writeManifest(sim, holders, manifest);
        trial.recordTestedCase("undeclared manifests", ` on ${holders}`);
        await scene.wait(5);

        const hosts = [...RESOURCES];
        const spares = ["c4", "c5", "c6", "c7"];
        let declared: { readonly manifest: string; readonly resources: readonly string[] }[] = [];
        const dropped: string[] = [];
        const objectOf = (manifest: string): string => manifest.replace(/.*\//, "Namespace/");
        const requireIntact = (): void => {
            const isLoss = (object: string): boolean => !dropped.some((name) => object.endsWith(objectOf(name)));
            const [pruned, endangered] = [stacks.pruned.filter(isLoss), stacks.endangered.filter(isLoss)];
            checker.require(pruned.length === 0, `k0s has pruned ${pruned.join(", ")}`);
            checker.require(endangered.length === 0, `the next leader would prune ${endangered.join(", ")}`);
        };

        for (let round = 1; round <= ROUNDS && checker.isClean; round += 1) {
            const [oldest] = declared;
            if (oldest !== undefined && trial.drawTestCase(0.4, "a manifest is dropped")) {
                dropped.push(oldest.manifest);
                declared = declared.slice(1);
            }
            if (trial.drawTestCase(0.7, "manifests are declared")) {
                const resources = random.chance(0.5) ? RESOURCES : [random.pick(RESOURCES)];
                const directory = random.pick(["platform", "platform", "tools"]);
                declared.push(...["a", "b"].map((name) => ({ manifest: `${directory}/${name}${round}`, resources })));
            }
            const isReplacement = trial.drawTestCase(0.6, "a controller with manifests is replaced");
            if (isReplacement) hosts[random.below(hosts.length)] = spares.shift() ?? "";
            const filesOf = (resource: string) =>
                declaring(
                    ...declared.filter(({ resources }) => resources.includes(resource)).map(({ manifest }) => manifest),
                );
            const program = {
                cp: RESOURCES.map((resource, index) => `${resource}=${hosts[index]}`).join(" "),
                per: Object.fromEntries(RESOURCES.map((resource, index) => [hosts[index] ?? "", filesOf(resource)])),
            };
            let errors = "";
            const up = (): Promise<unknown> =>
                trial.runCommand(`up ${program.cp}`, async () => {
                    errors = await scene.tryUp(program, SCANNED_OUTPUT);
                    await scene.wait(5);
                    requireIntact();
                    return scene.outcomes;
                });
            const limit = isReplacement ? STEPS.replacement : STEPS.update;
            if (!random.chance(0.5) || (await trial.killDuring(limit, up))) await up();
            checker.require(errors === "", `a valid edit failed: ${errors}`);
            const live = [...stacks.objectsOf("platform"), ...stacks.objectsOf("tools")];
            const leftovers = dropped.map(objectOf).filter((object) => live.includes(object));
            checker.require(
                leftovers.length === 0,
                `the program has dropped ${leftovers.join(", ")}, which still exists`,
            );
        }
    });
