/** The inputs that `check` adds for later runs. Pulumi stores them but does not display them, and they cause no update. */
import { randomUUID } from "node:crypto";
import { CASCADE_LIMIT_INPUT } from "./cascade";
import { MANIFEST_INPUT } from "./manifest";
import { type RawObject, UNKNOWN } from "../raw-object";

/**
 * The ownership token that a create gives its node if it joins the host. Pulumi stores it before the create begins, so
 * a node that has the token of a pending create was joined by that create, and never stored.
 */
export const TOKEN_INPUT = "__token";

/** Pulumi passes no stored inputs to the `check` that precedes a create. An update plan permits an unknown value to change. */
export function pendingTokenOf(olds: RawObject, phase: unknown): RawObject {
    return "owner" in olds || phase === undefined
        ? {}
        : { [TOKEN_INPUT]: phase === "preview" ? UNKNOWN : randomUUID() };
}

/** The owners of the stored nodes that the program had dropped. It links them to the manifest beside it. */
export const DEPARTING_INPUT = "__departing";

/** The tokens of those nodes. The note may outlive them, and must not apply to a new node of the same name. */
export const DEPARTING_TOKENS_INPUT = "__departingTokens";

/**
 * The owners of the nodes whose `DEPARTING_INPUT` is wrong about the manifest beside it: Pulumi had checked them before
 * this manifest arrived, as when a declaration moves behind an `await`.
 */
export const APART_INPUT = "__apart";

export const HIDDEN_INPUTS: readonly string[] = [
    MANIFEST_INPUT,
    CASCADE_LIMIT_INPUT,
    TOKEN_INPUT,
    DEPARTING_INPUT,
    DEPARTING_TOKENS_INPUT,
    APART_INPUT,
];

export function withoutHiddenInputs(inputs: RawObject): RawObject {
    return Object.fromEntries(Object.entries(inputs).filter(([name]) => !HIDDEN_INPUTS.includes(name)));
}
