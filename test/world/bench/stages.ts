import { markdownTable } from "./table";

/** A stage's last line, as the provider logs it or, indented, as the diagnostics at the end of `pulumi up` show it. */
const STAGE_END = /^ *(?<node>\S+): (?<stage>.+?) … (?:.* )?after (?<seconds>[\d.]+) s$/gm;
/** Stages that take fewer seconds on every node are left out. */
const NOTABLE = 0.5;

/** Seconds by stage and node, from the output of a run at the log level `debug`. Nodes overlap, so the columns do not add up to the run. */
export function stageTable(output: string): string {
    const stages = new Map<string, Map<string, number>>();
    const nodes = new Set<string>();
    for (const { groups } of output.matchAll(STAGE_END)) {
        const { node = "", stage = "", seconds } = groups ?? {};
        const byNode = stages.get(stage) ?? new Map<string, number>();
        stages.set(stage, byNode.set(node, (byNode.get(node) ?? 0) + Number(seconds)));
        nodes.add(node);
    }
    const columns = [...nodes].sort();
    const rows = [...stages]
        .filter(([, byNode]) => Math.max(...byNode.values()) >= NOTABLE)
        .map(([stage, byNode]) => [stage, ...columns.map((node) => byNode.get(node)?.toFixed(1) ?? "")]);
    return markdownTable([["Stage", ...columns], ...rows]);
}
