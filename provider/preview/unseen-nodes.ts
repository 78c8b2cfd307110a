/** The declared nodes that Pulumi has not shown to the provider, and whether it still will. */
import type { NodeKind } from "../model/inputs";
import { type DeclaredNode, hasUndecidedNodes } from "../model/program/manifest";
import { buildNodeUrn } from "../model/program/owner";
import { willCheck } from "../model/program/selection";
import { readPulumiCommand } from "../operations/reconcile/pulumi-command";
import type { Run } from "../run/run";

/** Pulumi is certain to check another node of this kind. */
export function awaitsCheck(run: Run, kind: NodeKind): boolean {
    return hasUncheckedNode(run, kind, true);
}

/** The state has nodes that the program may declare after an `await`, or may have deleted. */
export function awaitsLateNodes({ program }: Run): boolean {
    return hasUndecidedNodes(program.readStandings?.());
}

/** Pulumi may check another node of this kind. A preview cannot wait for that, as it does not see the program end. */
export function mayCheckMore(run: Run, kind: NodeKind): boolean {
    return awaitsLateNodes(run) || hasUncheckedNode(run, kind, undefined);
}

/** True if `--target` or `--exclude` is certain to skip this declared resource. */
export function isUnselected({ owner, kind }: Pick<DeclaredNode, "owner" | "kind">): boolean {
    return willCheck(readPulumiCommand(), buildNodeUrn(owner, kind)) === false;
}

function hasUncheckedNode({ program }: Run, kind: NodeKind, outlook: true | undefined): boolean {
    const unchecked = program.nodes().filter((node) => node.kind === kind && node.progress === "declared");
    if (unchecked.length === 0) return false;
    const command = readPulumiCommand();
    return unchecked.some(({ owner }) => willCheck(command, buildNodeUrn(owner, kind)) === outlook);
}
