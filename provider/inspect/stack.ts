import { InputError } from "../basics/errors";
import { type Bag, bagOf, isBag, textOf } from "../model/bag";
import { assertReadable, migratedOutputs } from "../state/migrations";
import type { NodeOutputs } from "../state/outputs";

/** The key with which Pulumi marks a secret in a stack export. */
const SIGNATURE = "4dabf18193072939515e22adb298388d";
const NODE_TYPE = /^pulumi-nodejs:dynamic\/mke:(Controller|Worker)Node$/;

const STAGE = "reading the stack";

/** A node in the state of a stack. */
export interface StackNode {
    readonly name: string;
    readonly outs: NodeOutputs;
}

/** Parses the output of `pulumi stack export --show-secrets`, and returns its nodes except those pending deletion. */
export function nodesInStack(text: string): StackNode[] {
    const { resources } = bagOf(bagOf(parse(text))["deployment"]);
    if (!Array.isArray(resources)) throw invalidExport("the input is not a stack export");
    const nodes = resources.map(bagOf).filter(({ type, delete: isLeaving }) => isNodeType(type) && isLeaving !== true);
    if (nodes.length === 0) throw invalidExport("the stack has no pulumi-mke nodes");
    return nodes.map(({ urn, outputs }) => {
        const outs = bagOf(unwrapSecrets(outputs));
        assertReadable(outs);
        return { name: textOf(urn).split("::").at(-1) ?? "", outs: migratedOutputs(outs) as unknown as NodeOutputs };
    });
}

function isNodeType(type: unknown): boolean {
    return typeof type === "string" && NODE_TYPE.test(type);
}

function parse(text: string): unknown {
    try {
        return JSON.parse(text);
    } catch {
        throw invalidExport("the input is not valid JSON");
    }
}

/** Recursively replaces Pulumi's secret wrappers with their plaintext values. */
function unwrapSecrets(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(unwrapSecrets);
    if (!isBag(value)) return value;
    if (!(SIGNATURE in value))
        return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, unwrapSecrets(one)]));
    const { plaintext } = value as Bag & { readonly plaintext?: unknown };
    if (typeof plaintext !== "string") throw invalidExport("the secrets in the export are encrypted");
    return unwrapSecrets(parse(plaintext));
}

function invalidExport(what: string): InputError {
    return new InputError({
        stage: STAGE,
        what,
        advice: "Pipe in the output of `pulumi stack export --show-secrets`. No host was contacted.",
    });
}
