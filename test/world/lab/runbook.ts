/**
 * Extracts the commands from the runbook and runs them on lab machines. A section of the runbook has a check, which
 * diagnoses the problem, and then a repair. A comment above the commands specifies where they run: on the "host" (the
 * affected node), the "helper" (a different, healthy controller) or the "workstation" (which runs Pulumi).
 */
import assert from "node:assert/strict";
import { readSection, replaceExamples, replacementsForNode } from "../../../cli/runbook";
import { omitUndefined } from "../../../provider/basics/omit-undefined";
import { shellQuote } from "../../../provider/basics/shell";
import { readEtcdFunctions, readResetFunction } from "../support/runbook-functions";
import { c1, c2, c3, type Machine, runOn } from "./machines";

/** A block of commands that takes longer counts as hanging. */
const BLOCK_TIMEOUT_SECONDS = 60;

export interface RepairTarget {
    readonly helper: Machine;
    /** The affected node. Commands that run on the helper controller use only its address. */
    readonly node: Machine;
    /** The node's etcd member ID, in hexadecimal. */
    readonly memberId?: string;
}

/** Runs the repair's code block with this index, substituting only the example's name, address and member ID. */
export async function followRunbook(topic: string, block: number, target: RepairTarget): Promise<void> {
    const { node, helper, memberId } = target;
    const values = replacementsForNode({ ...omitUndefined({ memberId }), name: node.name, address: node.address });
    for (const { location, script } of stepsOf(topic, block)) {
        const functions = readResetFunction() + readEtcdFunctions();
        await runOn(location === "host" ? node : helper, `set -e\n${functions}${replaceExamples(script, values)}`);
    }
}

/** Returns one block of a section's repair, split by where each part runs. A section without a repair is used whole. */
function stepsOf(topic: string, block: number): { readonly location: string; readonly script: string }[] {
    const section = readSection(topic);
    const repair = section.split("**Repair.**")[1] ?? section;
    const commands = [...repair.matchAll(/```sh\n(?<commands>[^]*?)```/g)][block]?.groups?.["commands"];
    if (commands === undefined) throw new Error(`docs/runbook.md#${topic} has no block ${block} of commands`);
    return commands
        .split(/^(?=# (?:host|helper)\b)/m)
        .filter((part) => part.trim() !== "")
        .map((part) => ({ location: /^# (\w+)/.exec(part)?.[1] ?? "helper", script: part }));
}

export interface CheckTarget {
    readonly helper: Machine;
    readonly node: Machine;
    /** The name of the Kubernetes Lease that replaces the placeholder `LEASE`. */
    readonly lease?: string;
    /** Runs commands in the directory of the Pulumi program, and returns their output. */
    readonly workstation: (script: string) => Promise<string>;
}

/** The output of a check on each machine, including standard error. */
export type CheckOutput = Readonly<Record<"helper" | "host" | "workstation", string>>;

/** Maps the comment above a command to the machines on which it runs. The first match applies. */
const LOCATIONS = [
    { comment: /^# (helper(, then| and) host|each (previous|listed) controller)/, runsOn: ["helper", "host"] },
    { comment: /^# helper/, runsOn: ["helper"] },
    { comment: /^# (host|node|each worker)/, runsOn: ["host"] },
    { comment: /^# (workstation|where Pulumi runs)/, runsOn: ["workstation"] },
] as const;

/** The blocks of commands that precede a section's repair or its first subsection. */
export function checkBlocksOf(topic: string): string[] {
    const [check = ""] = readSection(topic).split(/\*\*Repair\.\*\*|^### /m);
    return [...check.matchAll(/```sh\n([^]*?)```/g)].map(([, commands = ""]) => commands);
}

/** Runs a check as if it were pasted into a shell: a failed command does not stop it. Throws if it hangs. */
export async function runCheck(block: string, { helper, node, lease, workstation }: CheckTarget): Promise<CheckOutput> {
    const values = {
        ...replacementsForNode({ name: node.name, host: node.address, address: node.address }),
        ...omitUndefined({ LEASE: lease }),
        "10.0.0.1 10.0.0.2 10.0.0.3": [c1, c2, c3].map(({ address }) => address).join(" "),
    };
    const output = { helper: "", host: "", workstation: "" };
    for (const part of block.split(/^(?=# )/m)) {
        const locations = LOCATIONS.find(({ comment }) => comment.test(part))?.runsOn;
        assert.ok(locations, `the comment does not specify where the command runs: ${part}`);
        const script = shellQuote(`${readEtcdFunctions()}${replaceExamples(part, values)}true`);
        const command = `timeout ${BLOCK_TIMEOUT_SECONDS} bash -c ${script} 2>&1`;
        for (const location of locations) {
            const machine = location === "helper" ? helper : node;
            output[location] += await (location === "workstation" ? workstation(command) : runOn(machine, command));
        }
    }
    return output;
}
