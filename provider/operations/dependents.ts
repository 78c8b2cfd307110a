/** Connects to the nodes that the engine starts only after this controller (safety.md 28). */
import { machineOf } from "../adapters/host/machine";
import { MkeError, reasonOf } from "../basics/errors";
import { prefixedLog } from "../basics/log";
import { Queue } from "../basics/queue";
import { inputsOnHost } from "../decide/host/layout";
import { needsPinnedHostKey, pendingUpgrade, type Skipped } from "../decide/plans/dependents";
import { check } from "../inputs/check";
import { withLogins } from "../inputs/controllers";
import { bundlesOf } from "../model/image-bundles";
import { type GivenInputs, kindOf, type NodeInputs } from "../model/inputs";
import type { DeclaredDependent } from "../model/intent";
import { upgradeTarget } from "../model/upgrade";
import { type DependentUpgrade, warnNotPrepared } from "../pipelines/prepare-upgrade";
import { type Machine, newProgress } from "../stages/operation";
import { resourceName } from "../state/outputs";
import { glanceSeconds, logOf, openTarget, probeTarget, type Session } from "./session";

const PARALLEL_PROBES = 64;

const BUNDLES_ARE_LATE =
    "warning: its image bundles arrive only with its own update; until then, k0s's system pods on it may lack their new images";

/** The dependent's checked inputs, with the controller's `cluster`. */
export function inputsOfDependent(
    { kind, owner, inputs }: DeclaredDependent,
    { cluster }: NodeInputs,
): NodeInputs | Skipped {
    if (inputs === undefined) return { skipped: "its inputs are not available before the control plane is done" };
    const checked = check(kind, { ...inputs, owner, cluster: { controllers: cluster.controllers } });
    const [failure] = checked.failures;
    if (failure !== undefined) return { skipped: `${failure.property} ${failure.reason}` };
    return withLogins(checked.inputs as unknown as GivenInputs);
}

/** Does not wait for a host that is down. */
export async function openDependent(inputs: NodeInputs): Promise<Machine | Skipped> {
    if (needsPinnedHostKey(inputs))
        return { skipped: "sending it a password or a secret URL requires `connection.hostKey`" };
    const node = { inputs: { ...inputs, timeouts: { ...inputs.timeouts, connect: glanceSeconds(inputs) } }, state: {} };
    try {
        const target = openTarget(node);
        const hostFacts = await probeTarget(target, node);
        return {
            kind: kindOf(inputs.role),
            inputs: inputsOnHost(inputs, hostFacts),
            log: logOf(inputs),
            progress: newProgress(),
            target: target.onMachine(machineOf(hostFacts)),
            hostFacts,
        };
    } catch (error) {
        if (!(error instanceof MkeError)) throw error;
        return { skipped: reasonOf(error) };
    }
}

/** The dependents that are due for an upgrade. Warns about those that cannot be prepared. */
export async function dependentUpgrades(session: Session): Promise<DependentUpgrade[]> {
    const queue = new Queue(PARALLEL_PROBES);
    const upgrades = session.run.dependents.claim(session.inputs.owner, "upgrade").map(async (dependent) => {
        const upgrade = await queue.run(() => upgradeOf(dependent, session));
        if (upgrade === undefined || !("skipped" in upgrade)) return upgrade ?? [];
        const log = prefixedLog(resourceName({ owner: dependent.owner }));
        warnNotPrepared(log, upgrade.skipped);
        const inputs = inputsOfDependent(dependent, session.inputs);
        if (!("skipped" in inputs) && Object.keys(bundlesOf(inputs)).length > 0) log.line(BUNDLES_ARE_LATE, "quiet");
        return [];
    });
    return (await Promise.all(upgrades)).flat();
}

async function upgradeOf(
    dependent: DeclaredDependent,
    session: Session,
): Promise<DependentUpgrade | Skipped | undefined> {
    const inputs = inputsOfDependent(dependent, session.inputs);
    if ("skipped" in inputs) return inputs;
    if (upgradeTarget(inputs) === undefined) return undefined;
    const machine = await openDependent(inputs);
    if ("skipped" in machine) return machine;
    const pending = pendingUpgrade(machine.hostFacts, machine.inputs, session.cluster.helperFacts.clusterId);
    return pending === undefined || "skipped" in pending ? pending : { machine, ...pending };
}
