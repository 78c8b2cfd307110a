import { readFileSync } from "node:fs";
import { join } from "node:path";
import { defined } from "../provider/basics/defined";
import { InputError } from "../provider/basics/errors";
import { singleLine } from "../provider/basics/single-line";
import { firstLine } from "../provider/basics/text";
import type { TopicTargets, TargetNode } from "../provider/inspect/meant";

const RUNBOOK = join(__dirname, "..", "..", "docs", "runbook.md");

/** The section of the runbook, from its title to the next one. */
export function sectionOn(topic: string): string {
    const sections = readFileSync(RUNBOOK, "utf8").split(/^(?=## )/m);
    const section = sections.find((one) => one.startsWith(`## ${topic}\n`));
    if (section === undefined) throw new InputError({ stage: "explain", what: `the runbook has no topic ${topic}` });
    return section;
}

/** The warning about resets, and the definition of `reset_k0s`. */
function resetInstructions(): string {
    return sectionOn("Before anything else").split("### Resetting a host\n\n")[1] ?? "";
}

/** Shell text that defines `reset_k0s`. */
export function resetFunction(): string {
    return /```sh\n([^]*?)```/.exec(resetInstructions())?.[1] ?? "";
}

/** Returns the section for printing on its own. If it calls `reset_k0s`, the reset instructions are inserted. */
export function standaloneSection(topic: string): string {
    const section = sectionOn(topic);
    return /^reset_k0s\b/m.test(section)
        ? section.replace("**Repair.**", (repair) => resetInstructions() + repair)
        : section;
}

/** The example values in the runbook's commands, each with the placeholder to use if the real value is unknown. */
const EXAMPLES = {
    "10.0.0.1 10.0.0.2 10.0.0.3": "ADDRESSES",
    "c3.example.org": "HOST",
    c3: "NODE",
    "10.0.0.3": "ADDRESS",
    "8e9e05c52164694d": "MEMBER_ID",
    "10276657743932975437": "MEMBER_ID_DECIMAL",
    "10.0.0.1": "HELPER",
    "10.0.0.2": "OTHER_CONTROLLER",
    w1: "WORKER",
    LEASE: "LEASE",
} as const;

type Example = keyof typeof EXAMPLES;
const isExample = new RegExp(
    `(?<![\\w.])(${Object.keys(EXAMPLES)
        .map((example) => example.replaceAll(".", "\\."))
        .join("|")})(?![\\w]|\\.\\d)`,
    "g",
);

/** Replaces example values in the section. Those without a replacement stay. */
export function inPlaceOfExamples(section: string, values: Partial<Readonly<Record<Example, string>>>): string {
    return section.replace(isExample, (example) => values[example as Example] ?? example);
}

/** Maps the runbook's example node to the affected node. */
export function examplesFor({ name, host, address, memberId }: TargetNode): Partial<Record<Example, string>> {
    return {
        ...(name !== undefined && { c3: name }),
        ...(host !== undefined && { "c3.example.org": host }),
        ...(address !== undefined && { "10.0.0.3": address }),
        ...(memberId !== undefined && {
            "8e9e05c52164694d": memberId,
            "10276657743932975437": BigInt(`0x${memberId}`).toString(),
        }),
    };
}

/**
 * Replaces the section's example values with this cluster's values. An unknown or ambiguous value becomes a placeholder
 * such as `WORKER`, and its candidates are listed above the section. Example values must not remain, because they might
 * name a real node.
 */
export function filledIn(section: string, { nodes, workers, controllers, helpers, locks }: TopicTargets): string {
    const own = onlyOne(nodes) ?? {};
    // The "helper" is another controller, on which the user runs the commands that the runbook marks `# helper`.
    const [helper, ...others] = helpers.filter(({ memberId }) => memberId !== own.memberId);
    const further = others.flatMap(({ address }) => address ?? []);
    const known = {
        ...examplesFor(own),
        ...defined({
            "10.0.0.1 10.0.0.2 10.0.0.3": controllers.length > 0 ? controllers.join(" ") : undefined,
            "10.0.0.1": helper?.address,
            "10.0.0.2": onlyOne(further),
            w1: onlyOne(workers),
            LEASE: onlyOne(locks),
        }),
    };
    const text = inPlaceOfExamples(section, { ...EXAMPLES, ...shellSafeValues(known) });
    const open = [
        {
            word: /\b(NODE|ADDRESS|HOST|MEMBER_ID\w*)\b/,
            title: "NODE (select with --node)",
            choices: nodes.map(describeNode),
        },
        { word: /\bOTHER_CONTROLLER\b/, title: "OTHER_CONTROLLER", choices: further },
        { word: /\bWORKER\b/, title: "WORKER", choices: workers },
        { word: /\bLEASE\b/, title: "LEASE", choices: locks },
    ].filter(({ word }) => word.test(text));
    const lists = open.map(
        ({ title, choices }) => `${title}: ${choices.length === 0 ? "none found" : "one of"}\n${listed(choices)}\n`,
    );
    const where = helper === undefined ? "" : ` (${singleLine(describeNode(helper))})`;
    return [...lists, text.replace(/^# helper\b/gm, () => `# helper${where}`)].join("");
}

/** Drops values that are unsafe to paste into a shell. An etcd member can name itself `x; reboot` or `x --all`. */
function shellSafeValues(values: Partial<Record<Example, string>>): Partial<Record<Example, string>> {
    const isPlain = ([example, value]: [string, string]): boolean =>
        (example.includes(" ") ? value.split(" ") : [value]).every((word) => /^[A-Za-z0-9:][\w.:-]*$/.test(word));
    return Object.fromEntries(Object.entries(values).filter(isPlain));
}

function onlyOne<T>([first, ...more]: readonly T[]): T | undefined {
    return more.length === 0 ? first : undefined;
}

function listed(choices: readonly string[]): string {
    return choices.map((choice) => `- ${singleLine(choice)}\n`).join("");
}

function describeNode({ name = "unnamed", address, memberId }: TargetNode): string {
    const member = memberId === undefined ? "" : `, member ${memberId}`;
    return firstLine(`${name}${address === undefined ? "" : ` at ${address}`}${member}`);
}
