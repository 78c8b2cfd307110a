/**
 * Finds the tokens that killed creates have left. That the state lacks a token proves nothing: `retainOnDelete` or
 * `pulumi state delete` may have released it. So the token's record must match one of Pulumi's pending creates.
 */
import type { Kube } from "../adapters/kube";
import { JOIN_TOKEN_ANNOTATION_PREFIX } from "../model/membership/worker-group";
import { TOKEN_INPUT } from "../model/program/hidden-inputs";
import type { RawObject } from "../model/raw-object";
import { readStackState } from "../operations/reconcile/stored-outputs";
import type { Run } from "../run/run";

/** The value of the annotation for the token that a create with these inputs issues. */
export function tokenRecordOf({ owner, [TOKEN_INPUT]: createToken }: RawObject): string {
    return [owner, createToken].join(" ").trimEnd();
}

/** Returns their IDs. `owner` is any resource of the stack. */
export async function listUnstoredTokens(run: Run, kube: Kube, owner: string): Promise<string[]> {
    const annotations = Object.entries(await kube.clusterAnnotations());
    const records = annotations.filter(([key]) => key.startsWith(JOIN_TOKEN_ANNOTATION_PREFIX));
    const state = records.length === 0 ? undefined : await readStackState(run, owner);
    if (state === undefined || "unreadable" in state) return [];
    const killed = state.pendingCreates
        .filter(({ inputs }) => TOKEN_INPUT in inputs && !run.joinTokens.ownCreates.has(inputs[TOKEN_INPUT]))
        .map(({ inputs }) => tokenRecordOf(inputs));
    return records.flatMap(([key, record]) =>
        killed.includes(record) ? key.slice(JOIN_TOKEN_ANNOTATION_PREFIX.length) : [],
    );
}
