/**
 * `--mode undeclared`: an administrator has given nodes labels, taints and flags that the program lacks. The program then
 * replaces those nodes, in a run that may be killed. Whatever a successor lacks must have been printed before its
 * predecessor was erased, and a DaemonSet must keep its pods.
 */
import { isReset } from "../../engine/events";
import { Scene } from "../../engine/scene";
import type { SharedInputs } from "../../engine/scene-program";
import { editNode, label, pasted } from "../../engine/undeclared";
import { type Mode, runTrial, SCANNED_OUTPUT, type Trial } from "../driver";

/** Each appears in a Node or in the arguments of its service, and in a message, as this text. */
const LABELS = ["example.com/edge", "disktype", "node-role.kubernetes.io/ingress"];
const TAINTS = ["reserved-for"];
const FLAGS = ["--debug", "--iptables-mode", "--max-pods"];
const FLAG_TEXTS = ["--debug=true", "--iptables-mode=nft", "--kubelet-extra-args=--max-pods=200"];
const STEPS_OF_A_RUN = 120;

export const undeclaredMode: Mode = (options) => runTrial(options, scenario);

async function scenario(trial: Trial): Promise<void> {
    const { sim, stack, random, checker } = trial;
    const some = (choices: readonly string[]): string[] => choices.filter(() => random.chance(0.6));
    const [labels, taints, flags] = [some(LABELS), some(TAINTS), some(FLAG_TEXTS)];
    const isController = random.chance(0.3);
    const [oldNames, newNames] = isController
        ? [
              ["c2", "c3"],
              ["c4", "c5"],
          ]
        : [
              ["w1", "w2"],
              ["w3", "w4"],
          ];
    const scene = await Scene.adopt(sim, stack, {
        plain: random.pick([true, "by position"] as const),
        cp: isController ? "c1 c2 c3" : "c1",
        pools: { pool: "w1 w2" },
        balancer: "spread",
        installedWith: Object.fromEntries(oldNames.map((name) => [name, flags])),
    });
    trial.recordTestedCase(
        "undeclared settings",
        ` on ${oldNames.join(" ")}: ${[...labels, ...taints, ...flags].join(" ")}`,
    );
    label(scene, oldNames.join(" "), Object.fromEntries(labels.map((key) => [key, "yes"])));
    const added = taints.map((key) => ({ key, effect: "PreferNoSchedule" }));
    for (const name of oldNames)
        editNode(scene, name, (node) => {
            node.spec = {
                ...node.spec,
                taints: [...((node.spec?.["taints"] as unknown[] | undefined) ?? []), ...added],
            };
        });
    const [selected] = labels;
    const ingress =
        selected !== undefined && trial.drawTestCase(0.6, "a DaemonSet selects an undeclared label")
            ? scene.apps.add({ name: "ingress", kind: "DaemonSet", nodeSelector: { [selected]: "yes" } })
            : undefined;
    await scene.wait(30);

    const settingsOf = (name: string): string[] => {
        const { metadata, spec } = scene.node(name) ?? {};
        const text = JSON.stringify([metadata?.labels, spec?.["taints"], sim.getHost(name).units.installed?.args]);
        return [...LABELS, ...TAINTS, ...FLAGS].filter((setting) => text.includes(setting));
    };
    const original = settingsOf(oldNames[0] ?? "");
    const printed: string[] = [];
    scene.on((event) => {
        if (!isReset(event) || !oldNames.includes(event.host ?? "")) return;
        const supplied = newNames.flatMap(settingsOf);
        const output = [...printed, ...scene.log].join("\n");
        const unnamed = original.filter((setting) => !supplied.includes(setting) && !output.includes(setting));
        checker.require(
            unnamed.length === 0,
            `${event.host} was erased, and its successor lacks ${unnamed.join(", ")} without a word`,
        );
    });

    const up = async (inputs: SharedInputs): Promise<string> => {
        const hosts = newNames.join(" ");
        const program = {
            ...(isController ? { cp: `c1 ${hosts}` } : { pools: { pool: hosts } }),
            per: Object.fromEntries(newNames.map((name) => [name, inputs])),
        };
        let errors = "";
        const run = (): Promise<unknown> =>
            trial.runCommand(`up ${JSON.stringify(program)}`, async () => {
                errors = await scene.tryUp(program, SCANNED_OUTPUT);
                printed.push(...scene.log);
                return scene.outcomes;
            });
        if (!random.chance(0.5) || (await trial.killDuring(STEPS_OF_A_RUN, run))) await run();
        return errors;
    };
    const refusal = await up({});
    checker.require(
        (refusal === "") === (ingress === undefined),
        `only a needed setting must stop the run: ${refusal}`,
    );
    if (refusal !== "" && checker.isClean) {
        const errors = await up(pasted(refusal));
        checker.require(errors === "", `the run failed although the printed inputs were pasted: ${errors}`);
    }
    await scene.wait(30);
    checker.require(ingress === undefined || ingress.serving === 2, "the DaemonSet has lost its pods");
}
