/** Measures the provider's share of a preview: the CPU time of `check` and `diff`, and the time to load it. */
import { silentLog } from "../../../provider/basics/log";
import { check } from "../../../provider/inputs/check";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";
import { diff } from "../../../provider/state/diff";
import { checkedInputs, MINIMAL_INPUTS, storedOutputs } from "../support/node-builders";
import { newSshKey } from "../support/ssh-key";
import { withProcess } from "./bench-process";
import { type Figure, minimum, ratio } from "./figures";
import { cpuMillisecondsPerCall, repeat } from "./measure";

const WARM_UP_CALLS = 50;
const MEASURED_CALLS = 500;
const CONTROLLERS = 20;
/** The baseline serialises and parses the same inputs. */
const CALL_GOAL = { maxRatio: 5, baselineName: "JSON round trip", unit: "ms CPU" };
const LOAD_GOAL = { maxRatio: 0.2, baselineName: "loading the SDK", unit: "ms" };
/** The fastest of this many process starts counts. */
const STARTS = 5;

/** Measures `check` and `diff` with the inputs that are slowest to process. */
export function benchCheckAndDiff(): Figure[] {
    const args = largeInputs();
    const inputs = checkedInputs(args);
    const state = storedOutputs(inputs);
    const connectionWithUnknownKey = { ...(inputs["connection"] as RawObject), privateKey: UNKNOWN };
    const unknownInputs = { ...inputs, connection: connectionWithUnknownKey, host: UNKNOWN };
    const cases = {
        "`check`, 20 controllers, all inputs": () => check("controller", { ...MINIMAL_INPUTS, ...args }),
        "`diff`, nothing changed": () => diff(state, inputs, silentLog),
        "`diff`, not known yet": () => diff(state, unknownInputs, silentLog),
        "`diff`, everything changed": () => diff(state, checkedInputs(), silentLog),
    };
    return Object.entries(cases).map(([name, action]) => {
        const baseline = warmCpuTime(() => JSON.parse(JSON.stringify(inputs)));
        return ratio(name, warmCpuTime(action), baseline, CALL_GOAL);
    });
}

/** Measures the time from when Pulumi's SDK has loaded until the first `check` and `diff` have returned. */
export async function benchLoadTime(): Promise<Figure> {
    const starts = await repeat(STARTS, () => withProcess("load-time-process", (call) => call("load")));
    return ratio("loading for an offline preview", minimum(starts, "providerMs"), minimum(starts, "sdkMs"), LOAD_GOAL);
}

/** Returns large values for the inputs that can grow, and separate credentials for each controller. */
function largeInputs(): RawObject {
    const listOf = <T>(length: number, item: (index: number) => T) => Array.from({ length }, (_, i) => item(i));
    const newConnection = () => ({
        user: "admin",
        privateKey: newSshKey(),
        password: "x".repeat(40),
        sudoPassword: "y".repeat(40),
        hostKey: `SHA256:${"a".repeat(43)}`,
        proxy: { host: "bastion.example.com", privateKey: newSshKey() },
    });
    return {
        connection: newConnection(),
        cluster: {
            controllers: listOf(CONTROLLERS, (i) => ({ host: `10.0.1.${i + 1}`, connection: newConnection() })),
        },
        labels: Object.fromEntries(listOf(30, (i) => [`example.com/label-${i}`, `value-${i}`] as const)),
        taints: listOf(10, (i) => `example.com/taint-${i}=x:NoSchedule`),
        installFlags: listOf(20, (i) => `--flag-${i}=value`),
        triggers: listOf(20, (i) => ({ id: `i-${i}`, tags: { a: "b", c: ["d"] } })),
        k0sConfig: { spec: { extensions: listOf(100, (i) => ({ name: `chart-${i}`, values: {} })) } },
    };
}

/** Lets the JIT compiler optimise `action`, and then returns the CPU milliseconds of one call. */
function warmCpuTime(action: () => unknown): number {
    cpuMillisecondsPerCall(action, WARM_UP_CALLS);
    return cpuMillisecondsPerCall(action, MEASURED_CALLS);
}
