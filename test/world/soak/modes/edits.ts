/** `--mode edits`: dead and healthy machines are replaced or deleted. One `up` must converge and delete no volume data. */
import { posix } from "node:path";
import { urlHost } from "../../../../provider/model/addresses";
import { dataDirOf, isControllerName, nodeOf, apiServerOf } from "../../engine/queries";
import type { UpOptions } from "../../engine/stack";
import type { SimHost } from "../../sim";
import { type Cluster, runOnRandomCluster } from "../cluster";
import type { Mode, Trial } from "../driver";
import { Editor } from "../edits/editor";
import { type ComponentKind, initialComponent, machinesOf, replaceHosts } from "../edits/program";
import { blockDrain } from "../faults/temporary";
import { TrialRandom } from "../random";

const ROUNDS = 2;
const MAX_CONTROLLERS = 5;
const VOLUME_FILE = "orders.db";
/** After this time, the cluster has noticed a dead machine. */
export const DETECTION_SECONDS = 150;
export const REMOVE_UNREACHABLE = { drain: { timeout: 30 }, onUnreachable: "remove-from-cluster" };

export const editsMode: Mode = (options) => {
    const random = new TrialRandom(options);
    const size = { controllers: random.pick([3, 3, 3, MAX_CONTROLLERS]), workers: random.pick([1, 2, 3]) };
    return runOnRandomCluster(options, random, { ...size, spares: ROUNDS * MAX_CONTROLLERS }, scenario);
};

async function scenario(trial: Trial, cluster: Cluster): Promise<void> {
    const { random, checker } = trial;
    // The program declares each node by itself, or uses the components with an array or a record of hosts.
    const form = random.pick(["single nodes", "array", "record"]);
    const namesResourcesByKey = form !== "array";
    const editor = new Editor(trial, cluster, {
        controlPlane: initialComponent(cluster, "controlPlane", { namesResourcesByKey }),
        pool: initialComponent(cluster, "pool", { namesResourcesByKey }),
        withoutComponents: form === "single nodes",
        shared: random.chance(0.3) ? REMOVE_UNREACHABLE : { ...REMOVE_UNREACHABLE, onUnreachable: "fail" },
    });
    await editor.converge("the first program");
    for (let round = 0; round < ROUNDS && checker.isClean; round += 1)
        if (random.step()) await (random.chance(0.7) ? runOutage(editor) : runPlannedChange(editor));
}

/** Workers and a minority of the controllers die, and each is replaced or deleted. */
async function runOutage(editor: Editor): Promise<void> {
    const { trial, cluster } = editor;
    const { sim, stack, random, checker } = trial;
    const minority = Math.floor((editor.program.controlPlane.hosts.length - 1) / 2);
    const controllers = drawMachines(editor, "controlPlane", Math.min(minority, random.pick([0, 1, 1, 2])));
    const workers = drawMachines(editor, "pool", random.pick(controllers.length === 0 ? [1, 2] : [0, 1, 2]));
    const dead = [...controllers, ...workers];
    for (const name of dead) {
        checker.faults.inject(() => sim.getHost(name).powerOff());
        removeMachine(editor, name, "dead", random.chance(0.7) ? "replaced" : "deleted");
    }
    // A simulated kubelet notices the loss of its API server only when k0s restarts.
    const servers = controllers.map((name) => urlHost(sim.getHost(name).address));
    for (const host of machinesOf(editor.program, "pool").map((name) => sim.getHost(name))) {
        if (!servers.includes(apiServerOf(host))) continue;
        checker.faults.inject(() => host.killK0s());
        trial.recordTestedCase("a worker loses its only controller", `: ${host.name}`);
    }
    await trial.wait(DETECTION_SECONDS);
    // A killed run must be recovered without a refresh.
    if (random.chance(0.5) && !editor.killsRuns)
        checker.requireSuccess(await trial.runCommand("refresh", () => stack.refresh()));

    // A deleted standalone resource or an emptied pool cannot receive a new `onUnreachable`, so the environment
    // variable must permit the removal.
    const { withoutComponents = false, pool, shared } = editor.program;
    if (shared["onUnreachable"] === "fail" && (withoutComponents || pool.hosts.length === 0 || random.chance(0.3)))
        return carryOut(editor, "outage", { env: { PULUMI_MKE_REMOVE_UNREACHABLE: dead.map(cluster.hostOf).join() } });
    editor.program = { ...editor.program, shared: REMOVE_UNREACHABLE };
    return carryOut(editor, "outage");
}

/** Healthy machines are deleted or replaced while they hold data. */
async function runPlannedChange(editor: Editor): Promise<void> {
    const { sim, random, checker } = editor.trial;
    const allControllers = machinesOf(editor.program, "controlPlane");
    const replacesAll = allControllers.length < 3 || random.chance(0.4);
    // The addresses in a `hosts` array name the resources, so the provider needs an old entry to find the cluster.
    const replaceable = editor.program.controlPlane.namesResourcesByKey ? allControllers : allControllers.slice(0, -1);
    const controllers = replacesAll ? replaceable : drawMachines(editor, "controlPlane", 1);
    const blocked: string[] = [];
    for (const name of [...controllers, ...drawMachines(editor, "pool", random.pick([0, 1]))]) {
        removeMachine(editor, name, "healthy", replacesAll ? "replaced" : "deleted");
        const host = sim.getHost(name);
        if (nodeOf(host, sim) === undefined) continue;
        // The volume is a hostPath inside the data directory, and its pod outlasts the drain.
        blockDrain(host, sim);
        blocked.push(editor.cluster.hostOf(name));
        host.files.write(`${dataDirOf(host)}/volumes/${VOLUME_FILE}`, "orders");
        checker.add({ afterSettling: () => checker.require(hasVolume(host), `the volume on ${name} was deleted`) });
    }
    // The user accepts the loss of those pods, which must not cost their data.
    await carryOut(editor, "planned change", { env: { PULUMI_MKE_ACCEPT_DEGRADED: blocked.join() } });
}

async function carryOut(editor: Editor, title: string, options?: UpOptions): Promise<void> {
    await editor.startAndKill(title, options);
    await editor.converge(title, options);
}

/** Replaces or deletes the machine's entry in the program. */
function removeMachine(editor: Editor, name: string, state: "dead" | "healthy", edit: "replaced" | "deleted"): void {
    const kind = isControllerName(name) ? "controlPlane" : "pool";
    const role = isControllerName(name) ? "controller" : "worker";
    editor.program = replaceHosts(editor.program, kind, [name], edit === "replaced" ? editor.takeSpare : undefined);
    editor.trial.recordTestedCase(`a ${state} ${role} is ${edit}`, `: ${name}`);
}

/** Draws machines, and favours the first machine, because other resources depend on it and workers join through it. */
function drawMachines({ program, trial }: Editor, kind: ComponentKind, count: number): string[] {
    return machinesOf(program, kind)
        .map((name, index) => ({ name, rank: trial.random.next() / (index === 0 ? 3 : 1) }))
        .sort((left, right) => left.rank - right.rank)
        .slice(0, count)
        .map(({ name }) => name);
}

/** Searches the whole disk, because a removal may move the data to a safe place. */
function hasVolume(host: SimHost, directory = "/"): boolean {
    const names = host.files.list(directory);
    return names.includes(VOLUME_FILE) || names.some((name) => hasVolume(host, posix.join(directory, name)));
}
