/**
 * Summarises the provider's debug log as a table of the seconds that each node spent in each stage. A stage is one
 * logged step of an operation, such as "joining etcd".
 */
import { markdownTable } from "./figures";

/** Matches the line that ends a stage. The diagnostics at the end of `pulumi up` indent these lines. */
const STAGE_END = /^ *(?<node>\S+): (?<stage>.+?) … (?:.* )?after (?<seconds>[\d.]+) s$/gm;
/** Stages that take fewer seconds on every node are left out. */
const MIN_SECONDS = 0.5;

/** Nodes are processed concurrently, so the columns do not add up to the run's duration. */
export function stageTable(output: string): string {
    const stages = new Map<string, Map<string, number>>();
    const nodes = new Set<string>();
    for (const { groups } of output.matchAll(STAGE_END)) {
        const { node = "", stage = "", seconds } = groups ?? {};
        const secondsByNode = stages.get(stage) ?? new Map<string, number>();
        secondsByNode.set(node, (secondsByNode.get(node) ?? 0) + Number(seconds));
        stages.set(stage, secondsByNode);
        nodes.add(node);
    }
    const columns = [...nodes].sort();
    const rows = [...stages]
        .filter(([, secondsByNode]) => Math.max(...secondsByNode.values()) >= MIN_SECONDS)
        .map(([stage, secondsByNode]) => [stage, ...columns.map((node) => secondsByNode.get(node)?.toFixed(1) ?? "")]);
    return markdownTable(["Stage", ...columns], rows);
}
