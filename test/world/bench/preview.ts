import { silentLog } from "../../../provider/basics/log";
import { check } from "../../../provider/inputs/check";
import { type RawObject, UNKNOWN } from "../../../provider/model/raw-object";
import { diff } from "../../../provider/state/diff";
import { checked, PROGRAM, stored } from "../support/node-bags";
import { newSshKey } from "../support/ssh-key";
import { Other } from "./process";
import type { Loading } from "./loading";
import { type Figure, ratio } from "./table";

const WARM_UP = 50;
const ROUNDS = 500;
const HELPERS = 20;
/** Multiple of a JSON round trip of the same inputs. */
const CALL_GOAL = 5;
/** Processes that are started, of which the fastest counts. */
const STARTS = 5;
/** Fraction of the time that Pulumi's SDK takes to load. */
const START_GOAL = 0.2;

/** `check` and `diff`, each with the inputs that take it longest. */
export function callsOfPreview(): Figure[] {
    const program = bigProgram();
    const inputs = checked(program);
    const state = stored(inputs);
    const unknown = {
        ...inputs,
        connection: { ...(inputs["connection"] as RawObject), privateKey: UNKNOWN },
        host: UNKNOWN,
    };
    const cases: Readonly<Record<string, () => unknown>> = {
        "`check`, 20 controllers, all inputs": () => check("controller", { ...PROGRAM, ...program }),
        "`diff`, nothing changed": () => diff(state, inputs, silentLog),
        "`diff`, not known yet": () => diff(state, unknown, silentLog),
        "`diff`, everything changed": () => diff(state, checked(), silentLog),
    };
    return Object.entries(cases).map(([what, action]) => {
        const baseline = cost(() => JSON.parse(JSON.stringify(inputs)));
        return ratio(what, {
            own: cost(action),
            baseline,
            baselineName: "JSON round trip",
            unit: "ms CPU",
            goal: CALL_GOAL,
        });
    });
}

/** From a process with Pulumi's SDK in it to the first answer of `check` and `diff`. */
export async function startOfPreview(): Promise<Figure> {
    const starts: { readonly sdk: number; readonly own: number }[] = [];
    for (let start = 0; start < STARTS; start += 1) {
        const process = new Other<Loading>("loading.js");
        starts.push(await process.ask("load"));
        process.end();
    }
    const [sdk, own] = [Math.min(...starts.map((one) => one.sdk)), Math.min(...starts.map((one) => one.own))];
    return ratio("loading for a preview", {
        own,
        baseline: sdk,
        baselineName: "loading the SDK",
        unit: "ms",
        goal: START_GOAL,
    });
}

/** A program with everything there is, and a login of its own for each of many controllers. */
function bigProgram(): RawObject {
    const login = () => ({
        user: "admin",
        privateKey: newSshKey(),
        password: "x".repeat(40),
        sudoPassword: "y".repeat(40),
        hostKey: `SHA256:${"a".repeat(43)}`,
        proxy: { host: "bastion.example.com", privateKey: newSshKey() },
    });
    const controllers = Array.from({ length: HELPERS }, (_, i) => ({ host: `10.0.1.${i + 1}`, connection: login() }));
    return {
        connection: login(),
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

/** Milliseconds of CPU for one call: unlike the time on the clock, they do not depend on what else runs. */
function cost(action: () => unknown): number {
    for (let round = 0; round < WARM_UP; round += 1) action();
    const began = process.cpuUsage();
    for (let round = 0; round < ROUNDS; round += 1) action();
    const { user, system } = process.cpuUsage(began);
    return (user + system) / 1000 / ROUNDS;
}
