/**
 * Prepares sections of the runbook for printing by the CLI. The runbook's repair commands use example values, such
 * as the broken controller c3 at 10.0.0.3. This file replaces the examples with values from the user's cluster.
 *
 * Commands that the runbook marks `# helper` must run on the "helper", a healthy controller other than the broken node.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { omitUndefined } from "../provider/basics/omit-undefined";
import { InputError } from "../provider/basics/errors";
import { singleLine } from "../provider/basics/single-line";
import { firstLine } from "../provider/basics/text";
import { type Topic, TOPICS } from "../provider/basics/topics";
import type { RunbookTargets, TargetNode } from "../provider/inspect/runbook-targets";

export function readRunbook(): string {
    return readFileSync(join(__dirname, "..", "..", "docs", "runbook.md"), "utf8");
}

/** The section of the runbook, from its title to the next one. */
export function readSection(topic: string): string {
    const sections = readRunbook().split(/^(?=## )/m);
    const section = sections.find((candidate) => candidate.startsWith(`## ${topic}\n`));
    if (section === undefined) throw new InputError({ stage: "explain", what: `the runbook has no topic ${topic}` });
    return section;
}

/** The tables of the runbook's index. A topic with several symptoms is in several groups. */
export function readTopicsBySymptom(): { readonly symptom: string; readonly topics: readonly Topic[] }[] {
    return readSection("Index by symptom")
        .split("\n\n")
        .flatMap((paragraph) => {
            const symptom = /^\| (.+?) +\|/.exec(paragraph)?.[1];
            const topics = TOPICS.filter((topic) => paragraph.includes(`(#${topic})`));
            return symptom === undefined ? [] : { symptom, topics };
        });
}

/** A subsection of the runbook's first steps, without its title. Each one explains and defines shell functions. */
export function readDefinitions(title: "Querying etcd" | "Resetting a host"): string {
    const subsections = readSection("Before anything else").split(/^### /m);
    return subsections.find((text) => text.startsWith(`${title}\n`))?.slice(title.length + 2) ?? "";
}

/** Returns the section for printing on its own, with the definitions of the shell functions that it calls. */
export function standaloneSection(topic: string): string {
    const section = readSection(topic);
    const etcd = /^etcd_(api|members)\b/m.test(section) ? readDefinitions("Querying etcd") : "";
    const reset = /^reset_k0s\b/m.test(section) ? readDefinitions("Resetting a host") : "";
    return section.replace("**Check.**", (check) => etcd + check).replace("**Repair.**", (repair) => reset + repair);
}

/** The example values in the runbook's commands, each with the placeholder to use if the real value is unknown. */
const PLACEHOLDER_BY_EXAMPLE = {
    "10.0.0.1 10.0.0.2 10.0.0.3": "ADDRESSES",
    "c3.example.org": "HOST",
    c3: "NODE",
    "10.0.0.3": "ADDRESS",
    "8e9e05c52164694d": "MEMBER_ID",
    "10276657743932975437": "MEMBER_ID_DECIMAL",
    "10.0.0.1": "HELPER",
    w1: "WORKER",
    // The name of a Lease that pulumi-mke uses as a lock. The runbook already has a placeholder for this value.
    LEASE: "LEASE",
} as const;

type ExampleValue = keyof typeof PLACEHOLDER_BY_EXAMPLE;
const EXAMPLE_PATTERN = new RegExp(
    `(?<![\\w.])(${Object.keys(PLACEHOLDER_BY_EXAMPLE)
        .map((example) => example.replaceAll(".", "\\."))
        .join("|")})(?![\\w]|\\.\\d)`,
    "g",
);

const WORKER_PLACEHOLDER = /\bWORKER\b/;

/** Whether the section has a place for a worker's name, besides those for the affected node. */
export function namesWorker(section: string): boolean {
    return WORKER_PLACEHOLDER.test(replaceExamples(section, PLACEHOLDER_BY_EXAMPLE));
}

/** Replaces example values in the section. Those without a replacement stay. */
export function replaceExamples(section: string, values: Partial<Readonly<Record<ExampleValue, string>>>): string {
    return section.replace(EXAMPLE_PATTERN, (example) => values[example as ExampleValue] ?? example);
}

/** Maps the runbook's example node to the affected node. */
export function replacementsForNode({
    name,
    host,
    address,
    memberId,
}: TargetNode): Partial<Record<ExampleValue, string>> {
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
export function fillInSection(
    section: string,
    { nodes, workers, controllers, helpers, locks }: RunbookTargets,
): string {
    const affectedNode = singleOrUndefined(nodes) ?? {};
    const helper = helpers.find(({ memberId }) => memberId !== affectedNode.memberId);
    const replacements = {
        ...replacementsForNode(affectedNode),
        ...omitUndefined({
            "10.0.0.1 10.0.0.2 10.0.0.3": controllers.length > 0 ? controllers.join(" ") : undefined,
            "10.0.0.1": helper?.address,
            w1: singleOrUndefined(workers),
            LEASE: singleOrUndefined(locks),
        }),
    };
    const text = replaceExamples(section, { ...PLACEHOLDER_BY_EXAMPLE, ...shellSafeValues(replacements) });
    const unresolvedPlaceholders = [
        {
            pattern: /\b(NODE|ADDRESS|HOST|MEMBER_ID\w*)\b/,
            title: "NODE (select with --node)",
            choices: nodes.map(describeNode),
        },
        { pattern: WORKER_PLACEHOLDER, title: "WORKER (the name of its Node)", choices: workers },
        { pattern: /\bLEASE\b/, title: "LEASE", choices: locks },
    ].filter(({ pattern }) => pattern.test(text));
    const choiceLists = unresolvedPlaceholders.map(
        ({ title, choices }) =>
            `${title}: ${choices.length === 0 ? "none found" : "one of"}\n${formatBulletList(choices)}\n`,
    );
    const helperSuffix = helper === undefined ? "" : ` (${singleLine(describeNode(helper))})`;
    return [...choiceLists, text.replace(/^# helper\b/gm, () => `# helper${helperSuffix}`)].join("");
}

/** Drops values that are unsafe to paste into a shell. An etcd member can name itself `x; reboot` or `x --all`. */
function shellSafeValues(values: Partial<Record<ExampleValue, string>>): Partial<Record<ExampleValue, string>> {
    const isShellSafe = ([example, value]: [string, string]): boolean =>
        (example.includes(" ") ? value.split(" ") : [value]).every((word) => /^[A-Za-z0-9:][\w.:-]*$/.test(word));
    return Object.fromEntries(Object.entries(values).filter(isShellSafe));
}

function singleOrUndefined<T>([first, ...rest]: readonly T[]): T | undefined {
    return rest.length === 0 ? first : undefined;
}

function formatBulletList(choices: readonly string[]): string {
    return choices.map((choice) => `- ${singleLine(choice)}\n`).join("");
}

function describeNode({ name = "unnamed", address, memberId }: TargetNode): string {
    const member = memberId === undefined ? "" : `, member ${memberId}`;
    return firstLine(`${name}${address === undefined ? "" : ` at ${address}`}${member}`);
}
