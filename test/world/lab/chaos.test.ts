import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import type { EngineEvent } from "@pulumi/pulumi/automation";
import { Clock } from "./chaos/clock";
import { Life } from "./chaos/life";
import { planOf, type Step } from "./chaos/plan";
import { describeOnOwnLab } from "./lab";
import { c1, c2, c3, c4, LAB_DIR, w1 } from "./machines";

const OPERATIONS = Number(process.env["CHAOS_OPERATIONS"] ?? 50);
const SEED = Number(process.env["CHAOS_SEED"] ?? Math.floor(Math.random() * 1e6));
/** All that Pulumi prints; the test itself tells a line for each operation. */
const LOG = join(LAB_DIR, "chaos.log");

const clock = new Clock(join(LAB_DIR, "clock"));
const errors: string[] = [];
const engine = {
    // Faults are timed by counting stages in the log, so it must show them all.
    env: { ...clock.environment, PULUMI_MKE_LOG: "debug" },
    show: (text: string): void => appendFileSync(LOG, text),
    onEvent: ({ diagnosticEvent }: EngineEvent): void => {
        const { severity, urn = "", message = "" } = diagnosticEvent ?? {};
        if (severity === "error" && urn !== "") errors.push(withoutFrame(message));
    },
};

describeOnOwnLab("a cluster that chance plays with", { controllers: [c1, c2, c3, c4], engine }, (lab) => {
    it("keeps its promises, and reaches its program in the end", async function () {
        this.timeout(0);
        console.log(`chaos: CHAOS_SEED=${SEED} CHAOS_OPERATIONS=${OPERATIONS}; what Pulumi prints is in ${LOG}`);
        writeFileSync(LOG, "");
        await clock.start();
        const life = new Life(lab(), [c1, c2, c3, c4, w1], errors, clock);
        const say = (text: string): void => {
            console.log(text);
            appendFileSync(LOG, `\n=== ${text}\n`);
        };
        say(`  0. the program of all: ${await life.recover()}`);
        for (const [index, step] of planOf(SEED, OPERATIONS).entries()) {
            const known = life.violations.length;
            say(`${String(index + 1).padStart(3)}. ${wordsOf(step)}: ${await life.take(step)}`);
            life.violations.slice(known).forEach((violation) => say(`     VIOLATION: ${violation}`));
        }
        say(`     in the end: ${await life.recover()}`);
        console.log(`${OPERATIONS} operations, ${life.violations.length} violations`);
        assert.deepEqual(life.violations, []);
    });
});

/** Colours, and what Pulumi puts around the error of a create that left something. */
function withoutFrame(message: string): string {
    const plain = message.replaceAll(/<\{%.*?%\}>/g, "").trim();
    return plain.replace(/^1 error occurred:\s*\* /, "");
}

function wordsOf({ operation, node, trouble }: Step): string {
    if (trouble === undefined) return `${operation} ${node}`;
    const { what, machine, stages, seconds, lasts } = trouble;
    const whose = what.startsWith("the ") || what.startsWith("CLI") ? "" : `${machine} `;
    const time = what.endsWith("killed") ? "" : lasts === undefined ? " until after it" : ` for ${lasts} s`;
    return `${operation} ${node}, ${whose}${what}${time}, ${seconds} s after stage ${stages}`;
}
