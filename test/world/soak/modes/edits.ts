/** `--mode edits`: dead and healthy machines are replaced or deleted. One `up` must converge and delete no volume data. */
import { posix } from "node:path";
import { urlHost } from "../../../../provider/model/addresses";
import { dataDirOf, nodeOf, serverOf } from "../../engine/queries";
import type { SimHost } from "../../sim";
import { runOnRandomCluster } from "../cluster";
import type { Mode } from "../driver";
import { Editor } from "../edits/editor";
import { initialComponent, type Kind, machinesOf, replaceHosts } from "../edits/program";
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
    return runOnRandomCluster(options, random, { ...size, spare: ROUNDS * MAX_CONTROLLERS }, async (trial, cluster) => {
        const form = random.pick(["plain", "list", "record"]);
        const namesResourcesByKey = form !== "list";
        const editor = new Editor(trial, cluster, {
            controlPlane: initialComponent(cluster, "controlPlane", { namesResourcesByKey }),
            pool: initialComponent(cluster, "pool", { namesResourcesByKey }),
            isPlain: form === "plain",
            shared: random.chance(0.3) ? REMOVE_UNREACHABLE : { ...REMOVE_UNREACHABLE, onUnreachable: "fail" },
        });
        await editor.converge("the first program");
        for (let round = 0; round < ROUNDS && trial.checker.isClean; round += 1)
            if (random.step()) await (random.chance(0.7) ? outage(editor) : plannedChange(editor));
    });
};

/** Workers and a minority of the controllers die, and each is replaced or deleted. */
async function outage(editor: Editor): Promise<void> {
    const { trial, cluster } = editor;
    const { sim, stack, random, checker } = trial;
    const minority = Math.floor((editor.program.controlPlane.hosts.length - 1) / 2);
    const controllers = sample(editor, "controlPlane", Math.min(minority, random.pick([0, 1, 1, 2])));
    const dead = [
        ...controllers,
        ...sample(editor, "pool", random.pick(controllers.length === 0 ? [1, 2] : [0, 1, 2])),
    ];
    for (const name of dead) {
        checker.faults.inject(() => sim.getHost(name).powerOff());
        remove(editor, name, "dead", random.chance(0.7));
    }
    // A simulated kubelet notices the loss of its API server only when k0s restarts.
    const servers = controllers.map((name) => urlHost(sim.getHost(name).address));
    for (const host of machinesOf(editor.program, "pool").map((name) => sim.getHost(name))) {
        if (!servers.includes(serverOf(host))) continue;
        checker.faults.inject(() => host.killK0s());
        trial.recordTestedCase("a worker loses its only controller", `: ${host.name}`);
    }
    await trial.wait(DETECTION_SECONDS);
    if (random.chance(0.5)) checker.requireSuccess(await trial.command("refresh", () => stack.refresh()));

    // A deleted standalone resource or an emptied pool cannot receive a new `onUnreachable`, so the environment
    // variable must permit the removal.
    const { isPlain = false, pool, shared } = editor.program;
    if (shared["onUnreachable"] === "fail" && (isPlain || pool.hosts.length === 0 || random.chance(0.3)))
        return editor.converge("outage", { env: { PULUMI_MKE_REMOVE_UNREACHABLE: dead.map(cluster.hostOf).join() } });
    editor.program = { ...editor.program, shared: REMOVE_UNREACHABLE };
    return editor.converge("outage");
}

/** Healthy machines are deleted or replaced while they hold data. */
async function plannedChange(editor: Editor): Promise<void> {
    const { sim, random, checker } = editor.trial;
    const all = machinesOf(editor.program, "controlPlane");
    const replacesAll = all.length < 3 || random.chance(0.4);
    // If `hosts` is an array, its addresses name the resources, so the provider needs one old entry to find the
    // cluster.
    const replaceable = editor.program.controlPlane.namesResourcesByKey ? all : all.slice(0, -1);
    const controllers = replacesAll ? replaceable : sample(editor, "controlPlane", 1);
    for (const name of [...controllers, ...sample(editor, "pool", random.pick([0, 1]))]) {
        remove(editor, name, "healthy", replacesAll);
        const host = sim.getHost(name);
        if (nodeOf(host, sim) === undefined) continue;
        // The volume is a hostPath inside the data directory, and its pod outlasts the drain.
        blockDrain(host, sim);
        host.files.write(`${dataDirOf(host)}/volumes/${VOLUME_FILE}`, "orders");
        checker.add({ afterSettling: () => checker.require(hasVolume(host), `the volume on ${name} was deleted`) });
    }
    await editor.converge("planned change");
}

function remove(editor: Editor, name: string, state: "dead" | "healthy", isReplaced: boolean): void {
    const [kind, role] = name.startsWith("c")
        ? (["controlPlane", "controller"] as const)
        : (["pool", "worker"] as const);
    editor.program = replaceHosts(editor.program, kind, [name], isReplaced ? editor.spare : undefined);
    editor.trial.recordTestedCase(`a ${state} ${role} is ${isReplaced ? "replaced" : "deleted"}`, `: ${name}`);
}

/** Favours the first machine, because the other resources depend on it and workers join through it. */
function sample({ program, trial }: Editor, kind: Kind, count: number): string[] {
    return machinesOf(program, kind)
        .map((name, at) => ({ name, rank: trial.random.next() / (at === 0 ? 3 : 1) }))
        .sort((one, other) => one.rank - other.rank)
        .slice(0, count)
        .map(({ name }) => name);
}

/** Searches the whole disk, because a removal may move the data to a safe place. */
function hasVolume(host: SimHost, directory = "/"): boolean {
    return host.files
        .list(directory)
        .some((name) => name === VOLUME_FILE || hasVolume(host, posix.join(directory, name)));
}
