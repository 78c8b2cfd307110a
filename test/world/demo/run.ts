/** `npm run demo`: the life of a cluster's nodes on simulated machines, with the real Pulumi engine. */
import { Engine } from "../support/engine";
import { runApart, whenToldToStop } from "./apart";
import { HOW_TO_GET_PULUMI, obtainPulumi } from "./cli";
import { differences } from "./picture";
import { Scene, UnexpectedError } from "./scene";
import { Show } from "./show";

const REFUSAL = [
    "cannot be removed: 2 of 3 voting members are healthy: without this member etcd would lose its quorum",
    "): unhealthy",
    "Nothing was changed on this node.",
    "Runbook: docs/runbook.md#quorum",
];

const show = new Show((text) => process.stdout.write(text));

async function story(scene: Scene, engine: Engine): Promise<void> {
    const workers = ["w1", "w2"] as const;
    const whole = scene.program({ controllers: ["c1", "c2", "c3"], workers });
    const withoutC3 = scene.program({ controllers: ["c1", "c2"], workers });

    show.step("pulumi preview: plan to adopt controller c1 and add controllers c2, c3 and workers w1, w2");
    await changingNothing(scene, () => engine.preview(whole));

    show.step("pulumi up: adopt c1 and join the four new nodes");
    await changingMembers(scene, () => engine.up(whole));
    show.detail(`ok: ${await scene.verify({ controllers: ["c1", "c2", "c3"], workers })}`);

    show.step(
        'machine c3 dies. Point resource c3 at machine c4, set onUnreachable: "remove-from-cluster" and run pulumi up',
    );
    await scene.powerOff("c3");
    await changingMembers(scene, () =>
        engine.up(scene.program({ controllers: ["c1", "c2", "c3"], workers, moved: { c3: "c4" } })),
    );
    show.detail(`ok: ${await scene.verify({ controllers: ["c1", "c2", "c4"], workers })}`);

    show.step("stop k0s on c2 and delete c3 from the program: pulumi up refuses, because etcd would lose quorum");
    const shop = scene.runApplication("shop", ["c4", "w1"]);
    scene.stopK0s("c2");
    await changingNothing(scene, () => refused(engine, () => engine.up(withoutC3)));
    await inState(engine, ["c1", "c2", "c3"]);
    show.detail("ok: refused with a reason and a runbook link");

    show.step("pulumi refresh: detect the drift on c2");
    await engine.refresh();
    show.detail(`ok: ${await driftOf(engine, "c2")}`);

    show.step("pulumi up: repair c2, then remove c3");
    let changes: Readonly<Record<string, number | undefined>> = {};
    await changingMembers(scene, async () => ({ changes } = await engine.up(withoutC3)));
    if (changes["update"] !== 1) throw new UnexpectedError(`updated ${changes["update"] ?? 0} resources, expected 1`);
    show.detail(`ok: ${await scene.verify({ controllers: ["c1", "c2"], workers })}`);
    show.detail(`ok: ${await scene.verifyApplication(shop)}`);

    show.step("pulumi destroy: remove c2 and the workers, then reset c1, the last controller");
    await changingMembers(scene, () => engine.destroy());
    show.detail(`ok: ${scene.verifyEnd()}`);
}

async function changingMembers(scene: Scene, change: () => Promise<unknown>): Promise<void> {
    show.members("before", scene.members());
    show.line("");
    await change();
    show.members("after", scene.members());
}

async function changingNothing(scene: Scene, action: () => Promise<unknown>): Promise<void> {
    const before = scene.picture();
    await action();
    const changed = differences(before, scene.picture());
    if (changed.length > 0) throw new UnexpectedError(`unexpected changes: ${changed.join(", ")}`);
    show.detail("ok: nothing changed on the machines, in etcd or in Kubernetes");
}

/** Fails unless the engine says why, that nothing was changed, and where to read on. */
async function refused(engine: Engine, action: () => Promise<unknown>): Promise<void> {
    const said = engine.output.length;
    try {
        await action();
    } catch (error) {
        if (!isCommandError(error)) throw error;
        const text = engine.output.slice(said).join("");
        for (const words of REFUSAL) {
            if (!text.includes(words)) throw new UnexpectedError(`the refusal does not contain: ${words}`);
        }
        return;
    }
    throw new UnexpectedError("it was not refused");
}

async function inState(engine: Engine, controllers: readonly string[]): Promise<void> {
    const found = await engine.names("mke:ControllerNode");
    if (found.join(" ") === controllers.join(" ")) return;
    throw new UnexpectedError(`the state has ${found.join(" ")}, expected ${controllers.join(" ")}`);
}

async function driftOf(engine: Engine, name: string): Promise<string> {
    const { status, drift } = await engine.outputsOf(name);
    const sentences = Array.isArray(drift) ? drift.map(String) : [];
    if (status === "degraded" && sentences.length > 0) return `${name} is degraded: ${sentences.join("; ")}`;
    throw new UnexpectedError(`${name} is ${String(status)} without drift, although its k0s is stopped`);
}

async function run(signal: AbortSignal): Promise<void> {
    const pulumi = await obtainPulumi((line) => show.line(line), signal);
    if (pulumi === undefined) throw new UnexpectedError(HOW_TO_GET_PULUMI);
    const scene = await Scene.start();
    try {
        const engine = await Engine.start(pulumi, { name: "demo", signal, show: (text) => show.pulumi(text) });
        try {
            show.line(`Six simulated machines, one cluster, and Pulumi ${engine.version} (${pulumi})`);
            await story(scene, engine);
        } finally {
            await engine.close();
        }
    } finally {
        await scene.close();
    }
}

async function main(): Promise<void> {
    const signal = whenToldToStop();
    try {
        await run(signal);
        show.line("\ndemo: all steps passed");
    } catch (error) {
        show.line(`\ndemo: failed: ${signal.aborted ? "interrupted" : reasonOf(error)}`);
        process.exitCode = 1;
    }
}

/** What the engine had to say about its own failure was shown as it came. */
function reasonOf(error: unknown): string {
    if (isCommandError(error)) return "pulumi failed, see above";
    return error instanceof Error ? error.message : String(error);
}

function isCommandError(error: unknown): boolean {
    return error instanceof Error && error.name === "CommandError";
}

if (process.connected) void main();
else void runApart(__filename, () => show.line("\ndemo: stopping")).then((code) => (process.exitCode = code));
