import { InputError } from "../basics/errors";
import { nameOfUrn } from "../model/program/selection";
import { objectOrEmpty, isObject, stringify } from "../model/raw-object";
import { assertSupportedSchema } from "../state/migrations";
import { type NodeOutputs, readNodeOutputs } from "../state/outputs";

/** The key with which Pulumi marks a secret in a stack export. */
const SECRET_SIGNATURE_KEY = "4dabf18193072939515e22adb298388d";
const NODE_TYPE = /^pulumi-nodejs:dynamic\/mke:(Controller|Worker)Node$/;

const STAGE = "reading the stack";

/** A node in the state of a stack. */
export interface StackNode {
    readonly name: string;
    readonly outs: NodeOutputs;
}

/** Parses the output of `pulumi stack export --show-secrets`, and returns its nodes except those pending deletion. */
export function parseStackNodes(text: string): StackNode[] {
    const { resources } = objectOrEmpty(objectOrEmpty(parseJson(text))["deployment"]);
    if (!Array.isArray(resources)) throw invalidExportError("the input is not a stack export");
    const nodes = resources
        .map(objectOrEmpty)
        .filter(({ type, delete: isPendingDeletion }) => NODE_TYPE.test(stringify(type)) && isPendingDeletion !== true);
    if (nodes.length === 0) throw invalidExportError("the stack has no pulumi-mke nodes");
    return nodes.map(({ urn, outputs }) => {
        const outs = objectOrEmpty(unwrapSecrets(outputs));
        assertSupportedSchema(outs);
        return { name: nameOfUrn(stringify(urn)), outs: readNodeOutputs(outs) };
    });
}

function parseJson(text: string): unknown {
    try {
        return JSON.parse(text);
    } catch {
        throw invalidExportError("the input is not valid JSON");
    }
}

/** Recursively replaces Pulumi's secret wrappers with their plaintext values. */
function unwrapSecrets(value: unknown): unknown {
    if (Array.isArray(value)) return value.map(unwrapSecrets);
    if (!isObject(value)) return value;
    if (!(SECRET_SIGNATURE_KEY in value))
        return Object.fromEntries(Object.entries(value).map(([name, child]) => [name, unwrapSecrets(child)]));
    const { plaintext } = value;
    if (typeof plaintext !== "string") throw invalidExportError("the secrets in the export are encrypted");
    return unwrapSecrets(parseJson(plaintext));
}

function invalidExportError(what: string): InputError {
    return new InputError({
        stage: STAGE,
        what,
        advice: "Pipe in the output of `pulumi stack export --show-secrets`. No host was contacted.",
    });
}
