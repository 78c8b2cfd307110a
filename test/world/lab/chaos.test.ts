/** Runs random operations and faults on lab machines with real k0s. It runs only with `npm run test:lab -- chaos`. */
import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "mocha";
import type { EngineEvent } from "@pulumi/pulumi/automation";
import { Clock } from "./chaos/clock";
import { ChaosDriver } from "./chaos/driver";
import { generatePlan, type Step } from "./chaos/plan";
import type { EngineOptions } from "../support/engine";
import { describeOnOwnLab } from "./lab";
import { c1, c2, c3, c4, LAB_DIR, w1 } from "./machines";

const OPERATIONS = Number(process.env["CHAOS_OPERATIONS"] ?? 50);
const SEED = Number(process.env["CHAOS_SEED"] ?? Math.floor(Math.random() * 1e6));
/** Receives Pulumi's output. The test itself prints one line for each operation. */
const LOG = join(LAB_DIR, "chaos.log");

const clock = new Clock(join(LAB_DIR, "clock"));
const errors: string[] = [];
const engine: EngineOptions = {
    // Faults are timed by counting the steps that the provider logs, and only the debug level logs them all.
    env: { ...clock.environment, PULUMI_MKE_LOG: "debug" },
    show: (text: string): void => appendFileSync(LOG, text),
    onEvent: ({ diagnosticEvent }: EngineEvent): void => {
        const { severity, urn = "", message = "" } = diagnosticEvent ?? {};
        if (severity === "error" && urn !== "") errors.push(withoutDecoration(message));
    },
};

const OPTIONS = { controllers: [c1, c2, c3, c4], engine };

describeOnOwnLab("a real cluster under random operations and faults", OPTIONS, (lab) => {
    it("violates no invariant, and converges once the faults end", async function () {
        this.timeout(0);
        console.log(`chaos: CHAOS_SEED=${SEED} CHAOS_OPERATIONS=${OPERATIONS}; Pulumi's output is in ${LOG}`);
        writeFileSync(LOG, "");
        await clock.start();
        const driver = new ChaosDriver(lab(), [c1, c2, c3, c4, w1], errors, clock);
        const print = (text: string): void => {
            console.log(text);
            appendFileSync(LOG, `\n=== ${text}\n`);
        };
        print(`  0. the initial program: ${await driver.recover()}`);
        for (const [index, step] of generatePlan(SEED, OPERATIONS).entries()) {
            const earlierCount = driver.violations.length;
            print(`${String(index + 1).padStart(3)}. ${describeStep(step)}: ${await driver.perform(step)}`);
            driver.violations.slice(earlierCount).forEach((violation) => print(`     VIOLATION: ${violation}`));
        }
        print(`     in the end: ${await driver.recover()}`);
        console.log(`${OPERATIONS} operations, ${driver.violations.length} violations`);
        assert.deepEqual(driver.violations, []);
    });
});

/** Removes colour codes, and the wrapper that Pulumi adds to the error of a partial create. */
function withoutDecoration(message: string): string {
    const plain = message.replaceAll(/<\{%.*?%\}>/g, "").trim();
    return plain.replace(/^1 error occurred:\s*\* /, "");
}

function describeStep({ operation, node, fault }: Step): string {
    if (fault === undefined) return `${operation} ${node}`;
    const { kind, machine, afterStages, delaySeconds, durationSeconds } = fault;
    const affectsMachine = !kind.startsWith("the ") && !kind.startsWith("CLI");
    const event = affectsMachine ? `${machine} ${kind}` : kind;
    const duration = durationSeconds === undefined ? "until after the command" : `for ${durationSeconds} s`;
    const description = kind.endsWith("killed") ? event : `${event} ${duration}`;
    return `${operation} ${node}, ${description}, ${delaySeconds} s after stage ${afterStages}`;
}
