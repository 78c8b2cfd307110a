/** The command line of the sweep, which exits 1 on a violation. docs/development/reliability.md describes the options. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { useVirtualTime } from "../../engine/virtual-time";
import type { SimEvent } from "../../sim";
import { SWEPT_EDITS, type SweptEdit } from "./edits";
import { sweepOnce } from "./sweep";

const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
        at: { type: "string" },
        from: { type: "string", default: "1" },
        stride: { type: "string", default: "1" },
        next: { type: "string" },
        cancel: { type: "boolean", default: false },
        refresh: { type: "boolean", default: false },
        pause: { type: "string" },
        release: { type: "string" },
        list: { type: "boolean", default: false },
    },
});

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Returns the number of cases that failed. */
async function sweep(name: string): Promise<number> {
    const edit = new Map<string, SweptEdit>(Object.entries(SWEPT_EDITS)).get(name);
    if (edit === undefined) throw new Error(`an edit must be one of ${Object.keys(SWEPT_EDITS).join(", ")}`);
    const reactions = (["retry", "revert"] as const).filter((next) => next === (values.next ?? next));
    if (reactions.length === 0) throw new Error("--next must be retry or revert");
    const options = {
        cancels: values.cancel,
        refreshes: values.refresh,
        pause: values.pause === undefined ? undefined : parseCount(values.pause),
        release: values.release && resolve(values.release),
    };
    if (values.list) {
        const { steps, violations } = await sweepOnce(edit, { ...options, at: Infinity, next: "retry" });
        print([...steps.map((step, index) => `${name} ${index + 1}: ${describe(step)}`), ...violations].join("\n"));
        return Math.sign(violations.length);
    }
    let failures = 0;
    for (const at of values.at?.split(",").map(parseCount) ?? sampleSteps()) {
        for (const next of reactions) {
            const { steps, violations } = await sweepOnce(edit, { ...options, at, next });
            const step = steps[at - 1];
            const title = `${name} --at ${at} --next ${next} (${step ? describe(step) : "not interrupted"})`;
            print([`${violations.length > 0 ? "FAIL" : "ok"} ${title}`, ...violations].join("\n    "));
            failures += Math.sign(violations.length);
            if (step === undefined) return failures;
        }
    }
    return failures;
}

function* sampleSteps(): Generator<number> {
    for (let at = parseCount(values.from); ; at += parseCount(values.stride)) yield at;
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
