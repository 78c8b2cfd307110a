/** The part of `--mode operator` in which the user declares `drain.rules`. */
import { parse } from "yaml";
import type { DrainRule } from "../../../../provider/model/inputs";
import type { App } from "../../sim";
import type { Applications } from "../../sim/apps/applications";
import type { TrialRandom } from "../random";
import { MANAGED } from "./applications";
import type { ChangeKind } from "./intent";

export function isDirectory({ options: { volume } }: App): boolean {
    return volume === "local" || volume === "localByName";
}

/** Adds applications whose replicas are not copies of each other, and returns the rules for all applications. */
export function deployWithRules(
    apps: Applications,
    random: TrialRandom,
    workers: readonly string[],
    kind: ChangeKind,
): DrainRule[] {
    const set = { kind: "StatefulSet", volume: "local", readiness: "probe", nodeSelector: MANAGED } as const;
    const budget = random.chance(0.5) && { budget: { maxUnavailable: 1 } };
    // If the volumes stay on their machine, no drain of two shards could respect the budget.
    const extra = kind === "rebuild" || kind === "reboot" ? [] : [random.pick(workers)];
    apps.add({
        ...set,
        name: "shards",
        on: [...workers, ...extra],
        ordered: random.chance(0.5),
        ...budget,
    });
    if (random.step(0.4)) apps.add({ ...set, name: "scratch", on: [random.pick(workers)] });
    const recreates = random.chance(0.5);
    const synced = random.pick(["ready", ["echo synced"]] as const);
    const databases = apps.all.filter(
        (app) => app.options.name.startsWith("database") && (recreates || !isDirectory(app)),
    );
    return [
        ...databases.map(({ options }): DrainRule => ({
            selector: `app=${options.name}`,
            volumes: "recreate",
            synced,
        })),
        { selector: "app=scratch", volumes: "discard" },
        { selector: "app=storage", order: random.pick([-1, 0, 100]) },
        { volumes: "move" },
    ];
}

/** Returns the rules for volumes that the errors tell the user to paste, by their text. */
export function advisedRules(errors: string): Map<string, DrainRule> {
    const texts = errors.match(/\{ namespace: .* volumes: "(move|recreate)".*\}/g) ?? [];
    return new Map(texts.map((text) => [text, parse(text) as DrainRule]));
}
