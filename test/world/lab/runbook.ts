import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { replacementsForNode, replaceExamples, readResetFunction, readSection } from "../../../cli/runbook";
import { type Machine, on } from "./machines";

export interface Question {
    readonly helper: Machine;
    /** The node in question; for commands marked _helper_ alone only its address counts. */
    readonly node: Machine;
    /** Hexadecimal. */
    readonly memberId?: string;
}

/** Runs what the runbook says, word for word but for its example's name, address and member ID. */
export async function followRunbook(topic: string, block: number, question: Question): Promise<void> {
    const { node, helper, memberId } = question;
    const values = replacementsForNode({ ...omitUndefined({ memberId }), name: node.name, address: node.address });
    for (const { where, script } of stepsOf(topic, block)) {
        await on(where === "host" ? node : helper, `set -e\n${readResetFunction()}${replaceExamples(script, values)}`);
    }
}

/** The n-th block of commands of a section's repair (or of the whole section, if it has none), split by where they run. */
function stepsOf(topic: string, block: number): { readonly where: string; readonly script: string }[] {
    const section = readSection(topic);
    const repair = section.split("**Repair.**")[1] ?? section;
    const commands = [...repair.matchAll(/```sh\n(?<commands>[^]*?)```/g)][block]?.groups?.["commands"];
    if (commands === undefined) throw new Error(`docs/runbook.md#${topic} has no block ${block} of commands`);
    return commands
        .split(/^(?=# (?:host|helper)\b)/m)
        .filter((part) => part.trim() !== "")
        .map((part) => ({ where: /^# (?<where>\w+)/.exec(part)?.groups?.["where"] ?? "helper", script: part }));
}
