// @sampled
/** An error that passes within a minute does not fail a run. One that lasts does, and no later than that. */
import assert from "node:assert/strict";
import { describeScenes, type SceneCase } from "../../world/engine/describe-scenes";
import { isCordon, isReset, isScript, type Matcher, serviceActionOf } from "../../world/engine/events";
import type { Scene, SceneStart } from "../../world/engine/scene";
import type { RequestFailure, SimRequest } from "../../world/sim/model/requests";

const START: SceneStart = {
    plain: true,
    cp: "c1 c2 c3",
    pools: { pool: "w1 w2" },
    role: "controller+worker",
    balancer: "nlb",
};
const WITHOUT_C3 = { cp: "c1 c2" };
const WITHOUT_W1 = { pools: { pool: "w2" } };
const MAY_END_CLUSTER: object = { onLastController: "reset" };
const WITH_C4 = { cp: "c1 c2 c3 c4" };

type RequestMatcher = (request: SimRequest) => boolean;

const isLocking: Matcher = ({ values }) => values?.["body"]?.includes("holderIdentity") === true;
const isApi: RequestMatcher = ({ type }) => type === "api";
const request =
    (pattern: RegExp): RequestMatcher =>
    ({ host, what }) =>
        pattern.test(`${host} ${what}`);

/** Fails the first matching request. Returns all matching requests, including later ones. */
function failOnce({ sim }: Scene, matches: RequestMatcher, failure: RequestFailure): SimRequest[] {
    const seen: SimRequest[] = [];
    sim.world.requests.intercept((one) => (matches(one) && seen.push(one) === 1 ? failure : undefined));
    return seen;
}

function failFor({ sim }: Scene, seconds: number, matches = isApi): void {
    sim.world.clock.after(
        seconds,
        sim.world.requests.intercept((one) => (matches(one) ? 503 : undefined)),
    );
}

function count({ sim }: Scene, matches: Matcher): number {
    return sim.events.filter(matches).length;
}

/** Acts when c4 first tests a port of the cluster. */
function atPortCheck({ sim }: Scene, action: () => void): void {
    const stop = sim.world.requests.intercept(({ type, host }) => {
        if (type !== "dial" || host !== "c4") return undefined;
        stop();
        action();
        return undefined;
    });
}

function driftOf({ stack }: Scene): unknown[] {
    return [...stack.state.values()].flatMap(({ outs }) => outs["drift"] ?? []);
}

async function timeFailure(scene: Scene, edit: Parameters<Scene["tryUp"]>[0]): Promise<[string, number]> {
    const startedAt = scene.sim.now;
    return [await scene.tryUp(edit), scene.sim.now - startedAt];
}

function removesC3(title: string, disturb: (scene: Scene) => unknown, log?: RegExp): SceneCase {
    return {
        title: `removes a controller in the same run if ${title}`,
        start: START,
        async play(scene) {
            disturb(scene);
            await scene.up(WITHOUT_C3);
            assert.deepEqual([scene.erased, count(scene, isCordon)], [["c3"], 1]);
            if (log !== undefined) assert.match(scene.log.join("\n"), log);
        },
    };
}

const isOnC2: RequestMatcher = (one) => isApi(one) && one.host === "c2";

describeScenes("a transient error", __filename, [
    removesC3(
        "every API server is down at first",
        (scene) => failFor(scene, 20),
        /retrying for up to 60 s: .*none of the controllers/,
    ),
    removesC3(
        "another member is down at first",
        (scene) => failFor(scene, 20, isOnC2),
        /retrying for up to 60 s: planning/,
    ),
    removesC3("every API server is down during the drain", (scene) => scene.once(isCordon, () => failFor(scene, 20))),
    removesC3(
        "another member is down after the drain",
        (scene) => scene.once(isCordon, () => failFor(scene, 20, isOnC2)),
        /retrying for up to 60 s: leaving etcd/,
    ),
    removesC3("etcd holds an election", (scene) =>
        scene.once(isCordon, () => failOnce(scene, ({ type }) => type === "etcd", 500)),
    ),
    {
        title: "finishes an interrupted destroy if its first probe loses the connection",
        start: { plain: true, cp: "c1", all: MAY_END_CLUSTER },
        async play(scene) {
            scene.once(isReset, scene.kill);
            await scene.destroy();
            await scene.wait();
            assert.equal(scene.stack.state.size, 1);
            failOnce(scene, request(/^c1 probe$/), "dropped");
            assert.equal(await scene.destroy(), "");
            assert.deepEqual([scene.stack.state.size, scene.sim.getHost("c1").units.installed], [0, undefined]);
        },
    },
    {
        title: "finishes a removal in a new round if the reset loses its connection",
        start: START,
        async play(scene) {
            const resets = failOnce(scene, request(/^c3 reset$/), "dropped");
            await scene.up(WITHOUT_C3);
            assert.deepEqual([scene.erased, resets.length], [["c3"], 2]);
        },
    },
    {
        title: "makes no host unreachable if its probe loses the connection",
        start: { ...START, all: { onUnreachable: "remove-from-cluster" } },
        async play(scene) {
            scene.once(isLocking, () => failOnce(scene, request(/^w1 probe$/), "dropped"));
            await scene.up(WITHOUT_W1);
            assert.deepEqual(scene.erased, ["w1"]);
        },
    },
    {
        title: "resets no join, and repeats no write that was applied",
        start: START,
        async play(scene) {
            const installs = failOnce(scene, request(/^c4 install-service$/), "lost");
            const uploads = failOnce(scene, request(/^c4 take$/), "dropped");
            const tokens = failOnce(scene, request(/ token-create$/), "dropped");
            failOnce(scene, request(/^c4 write-file$/), "lost");
            failOnce(scene, request(/POST .*\/leases$/), "lost");
            await scene.up(WITH_C4);
            assert.deepEqual([scene.erased, installs.length, tokens.length, uploads.length > 1], [[], 1, 2, true]);
        },
    },
    {
        title: "does not stop a join if a member restarts during its checks",
        start: START,
        async play(scene) {
            const { sim } = scene;
            atPortCheck(scene, () => {
                sim.getHost("c3").stopService();
                sim.world.clock.after(5, () => sim.getHost("c3").startService());
            });
            await scene.up(WITH_C4);
            assert.match(scene.log.join("\n"), /retrying for up to 60 s: checking reachability/);
        },
    },
    removesC3(
        "another member fails when the cluster is checked",
        (scene) => {
            let reads = 0;
            const isRemoving: Matcher = (event) =>
                isLocking(event) && scene.log.some((line) => line.startsWith("c2: updated"));
            scene.once(isRemoving, () =>
                failFor(scene, 10, (one) => request(/^c2 GET .readyz.etcd/)(one) && ++reads > 1),
            );
        },
        /retrying for up to 60 s: checking the cluster/,
    ),
    {
        title: "of SSH is not taken for a closed port",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("c4");
            atPortCheck(scene, () => {
                host.powerOff();
                scene.sim.world.clock.after(20, () => host.powerOn());
            });
            await scene.up(WITH_C4);
            assert.deepEqual(scene.erased, []);
        },
    },
    ...[false, true].map((isPeerDown): SceneCase => ({
        title: isPeerDown
            ? "does not repeat a rollback's restart once another member is down"
            : "does not end a rollback if its restart loses the connection",
        start: START,
        async play(scene) {
            const isReread: Matcher = (event) => serviceActionOf(event) === "reread";
            const rereadsOfAdoption = count(scene, isReread);
            const rereads = (): number => count(scene, isReread) - rereadsOfAdoption;
            scene.once(
                (event) => isReread(event) && rereads() === 2,
                () => {
                    failOnce(scene, request(/^c1 service$/), "dropped");
                    if (isPeerDown) scene.sim.getHost("c3").powerOff();
                },
            );
            const k0sConfig = { spec: { controllerManager: { extraArgs: { "no-such-flag": "1" } } } };
            const error = await scene.tryUp({ per: { c1: { k0sConfig } } });
            assert.match(
                error,
                isPeerDown ? /1 of 2 other voting members are healthy/ : /were restored, and k0s runs with them/,
            );
            const restarts = count(scene, (event) => serviceActionOf(event) === "restart");
            assert.deepEqual([rereads(), restarts], isPeerDown ? [2, 1] : [3, 2]);
        },
    })),
    {
        title: "causes no drift in a refresh",
        start: START,
        async play(scene) {
            failFor(scene, 20);
            assert.equal(await scene.refresh(), "");
            assert.deepEqual(driftOf(scene), []);
            scene.sim.getHost("c3").powerOff();
            scene.sim.world.clock.after(20, () => scene.sim.getHost("c3").powerOn());
            assert.equal(await scene.refresh(), "");
            assert.deepEqual(driftOf(scene), []);
        },
    },
    ...(["beforeRemove", "beforeStop"] as const).map((hook): SceneCase => ({
        title: `does not repeat ${hook} if its outcome is unknown`,
        start: { ...START, all: { hooks: { [hook]: ["true"] } } },
        async play(scene) {
            const runs = failOnce(scene, request(/^w1 run-command$/), "lost");
            assert.match(await scene.tryUp(WITHOUT_W1), /The command may have run, so this run does not repeat it/);
            assert.deepEqual([runs.length, scene.erased, scene.usable.includes("w1")], [1, [], true]);
            await scene.up(WITHOUT_W1);
        },
    })),
    {
        title: "that lasts fails all operations of the run within one minute",
        start: START,
        async play(scene) {
            failFor(scene, 1000);
            const [errors, seconds] = await timeFailure(scene, { cp: "c1 c2", pools: { pool: "" } });
            assert.match(errors, /503/);
            assert.ok(seconds > 55 && seconds < 65, `${seconds} s`);
            assert.equal(count(scene, isScript("reset")), 0);
        },
    },
    {
        title: "from a host that loses its power is awaited for one minute, not for its stage's whole timeout",
        start: START,
        async play(scene) {
            let poweredOffAt = 0;
            scene.once(isScript("upload-begin"), () => {
                poweredOffAt = scene.sim.now;
                scene.sim.getHost("w3").powerOff();
            });
            const files = { "/etc/example.conf": { content: "x" } };
            const per = { w3: { files, timeouts: { files: 1800 } } };
            assert.match(await scene.tryUp({ pools: { pool: "w1 w2 w3" }, per }), /connecting on \S+: /);
            const seconds = scene.sim.now - poweredOffAt;
            assert.ok(seconds > 55 && seconds < 75, `${seconds} s`);
        },
    },
    {
        title: "does not hide the join that a killed run has abandoned",
        start: START,
        async play(scene) {
            scene.once(
                ({ kind, host, detail }) => kind === "host" && host === "w3" && detail === "k0sworker runs",
                scene.kill,
            );
            await scene.tryUp({ pools: { pool: "w1 w2 w3" } });
            await scene.wait();
            for (const host of ["c1", "c2", "c3"])
                failOnce(scene, request(new RegExp(`^${host} GET .*/namespaces/kube-system$`)), 500);
            await scene.up();
            assert.deepEqual(scene.erased, ["w3"]);
        },
    },
    {
        title: "is not awaited after Ctrl-C",
        start: START,
        async play(scene) {
            failFor(scene, 1000);
            scene.sim.world.clock.after(10, () => scene.cancel());
            const [errors, seconds] = await timeFailure(scene, WITHOUT_W1);
            assert.match(errors, /503/);
            assert.ok(seconds < 15, `${seconds} s`);
        },
    },
    {
        title: "is not assumed of a controller that has been dead for minutes",
        start: START,
        async play(scene) {
            scene.sim.getHost("c2").stopService();
            await scene.wait(120);
            assert.match(await scene.tryUp(WITH_C4), /c2/);
            assert.doesNotMatch(scene.log.join("\n"), /^\S+: retrying for up to/m);
        },
    },
]);
