/** `--mode upgrades`: a rolling upgrade with at most one fault. Order, quorum and drains are checked at every restart. */
import type { RawObject } from "../../../../provider/model/raw-object";
import { isCordon, isScript } from "../../engine/events";
import { isControllerName, isWorkerName } from "../../engine/queries";
import type { Outcome } from "../../engine/stack";
import { K0S_VERSION } from "../../sim";
import {
    isRestart,
    NEXT_PATCH,
    restartViolations,
    runningVersion,
    upgradeLeftovers,
    upgradeTo,
} from "../../support/upgrade";
import { ipv4Prefix, numbered } from "../cluster";
import { forcesInterruptions, type Mode, runTrial, type Trial } from "../driver";
import { baseInputs } from "../edits/node-programs";
import { recoveryViolations, RETRY_SECONDS } from "../invariants/recovery";

/** The k0s versions before and after an upgrade. */
const UPGRADE_PATHS = [
    ["v1.32.3+k0s.0", "v1.33.13+k0s.1"],
    ["v1.33.13+k0s.1", "v1.34.10+k0s.0"],
    ["v1.34.3+k0s.0", "v1.35.2+k0s.0"],
    ["v1.35.2+k0s.0", K0S_VERSION],
    [K0S_VERSION, NEXT_PATCH],
    [K0S_VERSION, "v1.37.0+k0s.0"],
] as const;
const FAULTS = ["none", "kill", "kill and lose the state", "machine dies"] as const;
/**
 * After a lost state or a dead machine, recovery may need three runs: to replace or adopt a node, to finish
 * the interrupted node, and to upgrade the nodes that the provider has deferred to a later run.
 */
const RECOVERY_RUNS = 3;
/** A killed run leaves its locks (Kubernetes Leases) behind. All of them have expired after this time. */
const LOCK_EXPIRY_SECONDS = 960;

interface UpgradeProgram {
    /** The machine of each resource. */
    readonly machines: Map<string, string>;
    readonly dependencies: ReadonlyMap<string, readonly string[]>;
    readonly role: "controller" | "controller+worker";
    readonly maxUnavailable: number | undefined;
}

export const upgradesMode: Mode = (options) => runTrial(options, scenario, { flapNewNodes: true });

async function scenario(trial: Trial): Promise<void> {
    const { sim, stack, random, checker } = trial;
    const drawnFault = random.pick(FAULTS);
    const fault = drawnFault === "none" && forcesInterruptions(trial.options) ? "kill" : drawnFault;
    const [oldVersion, newVersion] = random.pick(UPGRADE_PATHS);
    trial.note(`${oldVersion} to ${newVersion}`);
    const program = createCluster(trial, oldVersion, fault);
    await up(trial, program, oldVersion);
    checker.add({
        onEvent(event) {
            if (isRestart(event))
                checker.report(...restartViolations(sim, event.host ?? "", newVersion, program.maxUnavailable));
        },
    });
    // The upgrade of each node runs about five of these scripts.
    const faultAtScript = 1 + random.below(5 * program.machines.size);
    const isUpgradeScript = isScript("write-file", "swap-binary", "service", "remove-files");
    trial.atNthEvent(fault === "none" ? Infinity : faultAtScript, isUpgradeScript, ({ detail, host = "" }) => {
        trial.recordTestedCase(`upgrade: ${fault}`, ` at ${detail} on ${host}`);
        if (fault !== "machine dies") return void trial.kill();
        checker.faults.inject(() => sim.world.clock.after(0, () => sim.getHost(host).powerOff()));
        // The user replaces the dead machine with the spare of its kind.
        program.machines.set(host, `${host.charAt(0)}9`);
    });
    const outcomes = await up(trial, program, newVersion);
    if (checker.faults.disruptions === 0) {
        checker.requireSuccess(outcomes);
        checker.require(newVersion !== NEXT_PATCH || !sim.events.some(isCordon), "a patch release drained a node");
    } else if (fault === "kill") {
        await trial.wait(RETRY_SECONDS);
        checker.requireSuccess(await up(trial, program, newVersion));
    } else {
        if (fault === "kill and lose the state") stack.state.clear();
        await trial.wait(LOCK_EXPIRY_SECONDS);
        if (random.chance(0.5)) await stack.refresh();
        for (let run = 0; run < RECOVERY_RUNS; run += 1) checker.requireSuccess(await up(trial, program, newVersion));
    }
    await trial.wait(LOCK_EXPIRY_SECONDS);
    await stack.refresh();
    const machines = [...program.machines.values()];
    for (const name of machines)
        checker.require(runningVersion(sim.getHost(name)) === newVersion, `${name} does not run ${newVersion}`);
    checker.report(...recoveryViolations(sim, machines));
    checker.report(...upgradeLeftovers(sim).map((leftover) => `${leftover} is left over`));
    checker.requireNoWork(await up(trial, program, newVersion));
}

/** The machines c9 and w9 are blank spares. */
function createCluster(trial: Trial, version: string, fault: (typeof FAULTS)[number]): UpgradeProgram {
    const { sim, random } = trial;
    const role = random.chance(0.3) ? "controller" : "controller+worker";
    const maxUnavailable = random.pick([undefined, 1, 2]);
    // Only three controllers keep their quorum if a machine dies.
    const controllers = numbered("c", fault === "machine dies" ? 3 : random.pick([1, 2, 3, 3]));
    const workers = numbered("w", random.pick([1, 2, 3]));
    const names = [...controllers, ...workers];
    const prefix = ipv4Prefix(trial.options.subnet);
    for (const [index, name] of [...names, "c9", "w9"].entries())
        sim.addHost(name, { address: `${prefix}${11 + index}`, ...(names.includes(name) && { k0s: version }) });
    sim.addLoadBalancer(`${prefix}9`, [...controllers, "c9"]);
    const config = { spec: { api: { externalAddress: `${prefix}9` } } };
    sim.bootstrapController("c1", config, { role });
    for (const name of controllers.slice(1)) sim.addJoinedNode(name, role, config);
    for (const name of workers) {
        sim.addJoinedNode(name, "worker");
        sim.addPod(name, { name: `app-${name}`, terminationSeconds: 10 });
    }
    // The resources have either the dependencies that the components set, or no dependencies and the workers first.
    const isOrdered = random.chance(0.5);
    const order = isOrdered ? names : names.toReversed();
    const dependents = isOrdered ? names.slice(1) : [];
    trial.note(`${order.join(" ")}, ${role}, maxUnavailable ${maxUnavailable ?? "unset"}`);
    return {
        machines: new Map(order.map((name) => [name, name])),
        dependencies: new Map(dependents.map((name) => [name, workers.includes(name) ? controllers : ["c1"]])),
        role,
        maxUnavailable,
    };
}

function up(trial: Trial, program: UpgradeProgram, version: string): Promise<readonly Outcome[]> {
    const { sim, stack } = trial;
    const { machines, dependencies, role, maxUnavailable } = program;
    const addressOf = (machine: string): string => sim.getHost(machine).address;
    const controllers = [...machines.values()].filter(isControllerName).map(addressOf);
    const worker = { role: "worker", ...(maxUnavailable !== undefined && { pool: { name: "pool", maxUnavailable } }) };
    const inputsOf = (name: string, machine: string): RawObject => ({
        ...baseInputs(sim, stack, name, controllers),
        host: addressOf(machine),
        onUnreachable: "remove-from-cluster",
        // Without the hidden input that the SDK gives every node, a patch release would be drained too.
        intent: {},
        ...upgradeTo(sim, version),
        ...(isWorkerName(name) ? worker : { role }),
    });
    const resources = new Map([...machines].map(([name, machine]) => [name, inputsOf(name, machine)]));
    const dependents = [...dependencies.keys()].map((name) => {
        const { owner, intent: _, ...inputs } = resources.get(name) ?? {};
        return { kind: isWorkerName(name) ? "worker" : "controller", owner, inputs };
    });
    if (dependents.length > 0) {
        // As the SDK does, the hidden input `intent` tells the first controller which nodes depend on it.
        const lifecycle = { component: `organization/project/${stack.name}/c` };
        resources.set("c1", { ...resources.get("c1"), lifecycle, intent: { dependents } });
    }
    return trial.runCommand(`up with ${version}`, () => stack.up(resources, { dependencies }));
}
