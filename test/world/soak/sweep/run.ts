/** The command line of the sweep, which exits 1 on a violation. docs/development/reliability.md describes the options. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { useVirtualTime } from "../../engine/virtual-time";
import type { SimEvent } from "../../sim";
import { REACTIONS } from "../invariants/recovery";
import { TrialRandom } from "../random";
import { BALANCERS, drawSetup, FORMS, type Setup } from "../setup";
import { SWEPT_EDITS, type SweptEdit } from "./edits";
import { type Interruption, sweepOnce } from "./sweep";

const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
        at: { type: "string" },
        from: { type: "string", default: "1" },
        stride: { type: "string", default: "1" },
        next: { type: "string" },
        form: { type: "string" },
        balancer: { type: "string" },
        order: { type: "string" },
        seed: { type: "string" },
        cancel: { type: "boolean", default: false },
        grace: { type: "string" },
        refresh: { type: "boolean", default: false },
        pause: { type: "string" },
        release: { type: "string" },
        list: { type: "boolean", default: false },
    },
});

/** What may differ between the cases of one step. Each field has an option of the same name. */
type Variant = Setup & Pick<Interruption, "next">;

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Returns the number of cases that failed. */
async function sweep(name: string): Promise<number> {
    const edit = new Map<string, SweptEdit>(Object.entries(SWEPT_EDITS)).get(name);
    if (edit === undefined) throw new Error(`an edit must be one of ${Object.keys(SWEPT_EDITS).join(", ")}`);
    const options = {
        cancels: values.cancel,
        grace: parseOptionalCount(values.grace),
        refreshes: values.refresh,
        pause: parseOptionalCount(values.pause),
        release: values.release && resolve(values.release),
    };
    if (values.list) {
        const { steps, violations } = await sweepOnce(edit, {
            ...options,
            ...givenSetup(),
            at: Infinity,
            next: "retry",
        });
        print([...steps.map((step, index) => `${name} ${index + 1}: ${describe(step)}`), ...violations].join("\n"));
        return Math.sign(violations.length);
    }
    let failures = 0;
    for (const at of values.at?.split(",").map(parseCount) ?? sampleSteps()) {
        for (const variant of variantsAt(name, at)) {
            const { steps, violations } = await sweepOnce(edit, { ...options, ...variant, at });
            const step = steps[at - 1];
            const title = `${name} --at ${at} ${flagsOf(variant)} (${step ? describe(step) : "not interrupted"})`;
            print([`${violations.length > 0 ? "FAIL" : "ok"} ${title}`, ...violations].join("\n    "));
            failures += Math.sign(violations.length);
            if (step === undefined) return failures;
        }
    }
    return failures;
}

/** With `--seed`, a step has one case, and whatever no option specifies is random. */
function variantsAt(name: string, at: number): Variant[] {
    const next = parseChoice("next", REACTIONS);
    const reactions = next === undefined ? REACTIONS : [next];
    if (values.seed === undefined) return reactions.map((reaction) => ({ next: reaction, ...givenSetup() }));
    const names = Object.keys(SWEPT_EDITS);
    const random = new TrialRandom({ seed: parseCount(values.seed) }, at * names.length + names.indexOf(name));
    return [{ next: random.pick(reactions), ...givenSetup(drawSetup(random)) }];
}

function givenSetup(defaults: Setup = {}): Setup {
    return {
        form: parseChoice("form", FORMS) ?? defaults.form,
        balancer: parseChoice("balancer", BALANCERS) ?? defaults.balancer,
        order: parseOptionalCount(values.order) ?? defaults.order,
    };
}

function flagsOf({ next, form, balancer, order }: Variant): string {
    const flags = Object.entries({ next, form, balancer, order });
    return flags.flatMap(([flag, value]) => (value === undefined ? [] : `--${flag} ${value}`)).join(" ");
}

function* sampleSteps(): Generator<number> {
    for (let at = parseCount(values.from); ; at += parseCount(values.stride)) yield at;
}

function parseChoice<T extends string>(option: "next" | "form" | "balancer", choices: readonly T[]): T | undefined {
    const choice = choices.find((candidate) => candidate === values[option]);
    if (choice !== values[option]) throw new Error(`--${option} must be one of ${choices.join(", ")}`);
    return choice;
}

function parseOptionalCount(text: string | undefined): number | undefined {
    return text === undefined ? undefined : parseCount(text);
}

function parseCount(text: string): number {
    if (!/^[1-9]\d*$/.test(text)) throw new Error(`${text} is not a whole number from 1`);
    return Number(text);
}

function describe({ host, detail, values: details = {} }: SimEvent): string {
    const keys = new Set(details["body"]?.match(/pulumi-mke\/[\w-]+/g));
    const parts = [host, detail.replace(/\/api\S*?\/v1\w*\//, ""), details["ACTION"], details["COMMAND"], ...keys];
    return parts.filter(Boolean).join(" ");
}

async function main(): Promise<number> {
    useVirtualTime();
    process.stderr.setMaxListeners(0);
    let failures = 0;
    for (const name of positionals.length > 0 ? positionals : Object.keys(SWEPT_EDITS)) failures += await sweep(name);
    print(`${failures} cases failed`);
    return Math.sign(failures);
}

// Virtual time keeps the event loop busy, so the process must exit explicitly.
void main().then((exitCode) => process.exit(exitCode));
