/** Measures the provider's share of a preview: the CPU time of `check` and `diff`, and the time to load it. */
import { silentLog } from "../../../provider/basics/log";
import { check } from "../../../provider/inputs/check";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";
import { diff } from "../../../provider/state/diff";
import { checkedInputs, MINIMAL_INPUTS, storedOutputs } from "../support/node-builders";
import { newSshKey } from "../support/ssh-key";
import type { LoadTimeMethods, LoadTimes } from "./load-time-process";
import { cpuMillisecondsPerCall } from "./measure";
import { BenchProcess } from "./bench-process";
import { type Figure, ratio } from "./figures";

const WARM_UP_CALLS = 50;
const MEASURED_CALLS = 500;
const CONTROLLERS = 20;
/** The highest acceptable multiple of the CPU time for a JSON round trip of the same inputs. */
const CALL_GOAL = 5;
/** The fastest of this many process starts counts. */
const STARTS = 5;
/** The highest acceptable fraction of the time that Pulumi's SDK takes to load. */
const LOAD_GOAL = 0.2;

/** Measures `check` and `diff` with the inputs that are slowest to process. */
export function benchCheckAndDiff(): Figure[] {
    const args = largeInputs();
    const inputs = checkedInputs(args);
    const state = storedOutputs(inputs);
    const unknown = {
        ...inputs,
        connection: { ...(inputs["connection"] as RawObject), privateKey: UNKNOWN },
        host: UNKNOWN,
    };
    const cases: Readonly<Record<string, () => unknown>> = {
        "`check`, 20 controllers, all inputs": () => check("controller", { ...MINIMAL_INPUTS, ...args }),
        "`diff`, nothing changed": () => diff(state, inputs, silentLog),
        "`diff`, not known yet": () => diff(state, unknown, silentLog),
        "`diff`, everything changed": () => diff(state, checkedInputs(), silentLog),
    };
    return Object.entries(cases).map(([what, action]) => {
        const baseline = warmCpuTime(() => JSON.parse(JSON.stringify(inputs)));
        return ratio(what, {
            measured: warmCpuTime(action),
            baseline,
            baselineName: "JSON round trip",
            unit: "ms CPU",
            goal: CALL_GOAL,
        });
    });
}

/** Measures the time from when Pulumi's SDK has loaded until the first `check` and `diff` have returned. */
export async function benchLoadTime(): Promise<Figure> {
    const starts: LoadTimes[] = [];
    while (starts.length < STARTS)
        starts.push(
            await BenchProcess.using("load-time-process.js", (child: BenchProcess<LoadTimeMethods>) =>
                child.call("load"),
            ),
        );
    return ratio("loading for a preview", {
        measured: Math.min(...starts.map(({ provider }) => provider)),
        baseline: Math.min(...starts.map(({ sdk }) => sdk)),
        baselineName: "loading the SDK",
        unit: "ms",
        goal: LOAD_GOAL,
    });
}

/** Returns large values for the inputs that can grow, and separate credentials for each controller. */
function largeInputs(): RawObject {
    const newConnection = () => ({
        user: "admin",
        privateKey: newSshKey(),
        password: "x".repeat(40),
        sudoPassword: "y".repeat(40),
        hostKey: `SHA256:${"a".repeat(43)}`,
        proxy: { host: "bastion.example.com", privateKey: newSshKey() },
    });
    const controllers = Array.from({ length: CONTROLLERS }, (_, i) => ({
        host: `10.0.1.${i + 1}`,
        connection: newConnection(),
    }));
    return {
        connection: newConnection(),
        cluster: { controllers },
        labels: Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`example.com/label-${i}`, `value-${i}`])),
        taints: Array.from({ length: 10 }, (_, i) => `example.com/taint-${i}=x:NoSchedule`),
        installFlags: Array.from({ length: 20 }, (_, i) => `--flag-${i}=value`),
        triggers: Array.from({ length: 20 }, (_, i) => ({ id: `i-${i}`, tags: { a: "b", c: ["d"] } })),
        k0sConfig: {
            spec: { extensions: Array.from({ length: 100 }, (_, i) => ({ name: `chart-${i}`, values: {} })) },
        },
    };
}

/** Lets the JIT compiler optimise `action`, and then returns the CPU milliseconds of one call. */
function warmCpuTime(action: () => unknown): number {
    cpuMillisecondsPerCall(action, WARM_UP_CALLS);
    return cpuMillisecondsPerCall(action, MEASURED_CALLS);
}
