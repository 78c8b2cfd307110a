/** The shape of `drain.rules`. */
import { isObject, type RawObject } from "../model/raw-object";
import { validateLabelSelector } from "./kubernetes-validators";
import { list, number, object, oneOf, pattern, type ReportProblem, type Shape, text, withSchema } from "./shape";
import { validateCommand } from "./string-validators";

const commands = list(text(validateCommand));

const synced: Shape = withSchema({ anyOf: [{ const: "ready" }, { ...commands.schema }] }, (value, path, report) => {
    if (Array.isArray(value) && value.length > 0) return commands(value, path, report);
    if (value !== "ready") report(path, 'must be "ready" or a list of at least one command');
    return value;
});

const fields = object({
    namespace: { shape: pattern(/^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$/, "the name of one namespace") },
    selector: { shape: text(validateLabelSelector) },
    pods: { shape: oneOf("evict", "wait", "skip", "release") },
    order: { shape: number({ min: -(2 ** 31), integer: true, expected: "a whole number" }) },
    volumes: { shape: oneOf("move", "recreate", "discard") },
    synced: { shape: synced },
});

function checkCombination(rule: RawObject, path: string, report: ReportProblem): void {
    const { pods, order, volumes, synced: proof } = rule;
    if ((pods ?? order ?? volumes ?? proof) === undefined) report(path, "must set pods, order, volumes or synced");
    if (volumes === "recreate" && proof === undefined)
        report(
            `${path}.synced`,
            'is required with volumes: "recreate": "ready" if the readiness probe fails until a replica has all data, or else commands that check it',
        );
    if (pods !== "skip") return;
    if (order !== undefined) report(`${path}.order`, 'cannot be combined with pods: "skip"');
    if (volumes === "move" || volumes === "recreate")
        report(
            `${path}.volumes`,
            `cannot be "${volumes}" with pods: "skip", because the pod would keep using the volume`,
        );
}

export const drainRules: Shape = list(
    withSchema({ ...fields.schema }, (value, path, report) => {
        const rule = fields(value, path, report);
        if (isObject(rule)) checkCombination(rule, path, report);
        return rule;
    }),
);
