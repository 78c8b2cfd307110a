import assert from "node:assert/strict";
import { describeScenes } from "../../world/engine/describe-scenes";
import { isCordon } from "../../world/engine/events";
import type { Scene, SceneStart } from "../../world/engine/scene";

const START: SceneStart = { plain: true, cp: "c1 c2 c3", pools: { pool: "w1 w2" }, balancer: "nlb" };
const SMALL: SceneStart = { plain: true, cp: "c1", pools: { pool: "w1 w2 w3" } };
const KEEPS_QUORUM = "etcd keeps quorum if one healthy controller fails";
const ONLY_CONTROLLER =
    "cluster, N s earlier: serving, with 1 of 1 etcd voters healthy; etcd loses quorum if one healthy controller fails";

/** The summaries that end these texts, apart from a link to the runbook, with the machines' names in place of their addresses. */
function summariesIn({ sim }: Scene, texts: readonly string[]): string[][] {
    return texts.flatMap((text) => {
        const summary = /(?<=^\S+: |\n)cluster[,:] .*(\n {2}.*)*(?=(\nRunbook: .*)?$)/
            .exec(text)?.[0]
            .replace(/\d+ s earlier/, "N s earlier");
        const named = summary?.replace(/\d+(\.\d+){3}/g, (address) => sim.world.network.resolve(address)?.name ?? "");
        return named === undefined ? [] : [named.split("\n").map((line) => line.trim())];
    });
}

/** The errors as Pulumi prints them. */
function errorsOf({ outcomes }: Scene): string[] {
    return outcomes.flatMap(({ error }) => (error ? ((error as { reasons?: string[] }).reasons ?? error.message) : []));
}

const failures = (scene: Scene): string[][] => summariesIn(scene, errorsOf(scene));
const printed = (scene: Scene): string[][] => summariesIn(scene, scene.log);

describeScenes("the summary of the cluster", __filename, [
    {
        title: "ends the error of a failed join, and follows each controller's join and removal in the next run",
        start: START,
        async play(scene) {
            const edit = { cp: "c1=c4 c2=c5 c3=c6" };
            scene.retarget("c1 c2 c3 c4 c5 c6");
            scene.sim.getHost("c6").cniError = "the bridge plugin is missing";
            await scene.tryUp(edit);
            const sixVoters = `cluster, N s earlier: serving, with 6 of 6 etcd voters healthy; ${KEEPS_QUORUM}`;
            assert.deepEqual(failures(scene), [
                [sixVoters, "joined in this run: c4, c5", "still to leave: c1, c2, c3"],
            ]);
            assert.equal(printed(scene).length, 2);

            scene.sim.getHost("c6").cniError = undefined;
            await scene.up(edit);
            const [first, ...later] = printed(scene);
            assert.deepEqual(first, [sixVoters, "joined in this run: c6", "still to leave: c1, c2, c3"]);
            assert.deepEqual(
                later.map(([headline = ""]) => /\d of \d/.exec(headline)?.[0]),
                ["5 of 5", "4 of 4", "3 of 3"],
            );
            assert.deepEqual(later.at(-1)?.slice(1), ["joined in this run: c6", "erased in this run: c1, c2, c3"]);
        },
    },
    {
        title: "is not repeated by a node that only waited, states its age, and is not printed for workers or updates",
        start: SMALL,
        async play(scene) {
            scene.apps.add({ name: "web", on: ["w2"], budget: { maxUnavailable: 0 } });
            await scene.wait(30);
            await scene.tryUp({ pools: { pool: "w4" } }, { continueOnError: true, parallel: 1 });
            const errors = errorsOf(scene);
            assert.match(errors.at(-1) ?? "", /^waiting for its turn .* has failed$/);
            const hosts = ["joined in this run: w4", `erased in this run: ${scene.erased.join()}`];
            const leaving = ["w1", "w2", "w3"].filter((name) => !scene.erased.includes(name)).join(", ");
            assert.deepEqual(failures(scene), [[ONLY_CONTROLLER, ...hosts, `still to leave: ${leaving}`]]);
            assert.match(errors[0] ?? "", /^cluster, \d{3} s earlier/m);
            assert.deepEqual(printed(scene), []);
        },
    },
    {
        title: "counts a member that has joined since the cluster's health was read",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("c4");
            scene.once(
                () => scene.sim.members().length === 4,
                () => host.powerOff(),
            );
            await scene.tryUp({ cp: "c1 c2 c3 c4" });
            assert.equal(scene.sim.members().length, 4);
            assert.match(
                failures(scene).join(),
                /^cluster, N s earlier: (4 etcd voters, whose|3 etcd voters.* 1 learner$)/,
            );
        },
    },
    {
        title: "does not call a cluster serving that has lost its quorum during the removal",
        start: START,
        async play(scene) {
            scene.once(isCordon, () => ["c1", "c2"].forEach((name) => scene.sim.getHost(name).powerOff()));
            await scene.tryUp({ cp: "c1 c2" });
            assert.deepEqual(failures(scene), [
                ["cluster: unknown, because the latest attempt to read it has failed", "still to leave: c3"],
            ]);
        },
    },
    {
        title: "tells a dead controller's removal from an erasure",
        start: START,
        async play(scene) {
            const host = scene.sim.getHost("c2");
            host.powerOff();
            await scene.wait();
            await scene.up({ cp: "c1 c2=c4 c3" }, { env: { PULUMI_MKE_REMOVE_UNREACHABLE: host.address } });
            assert.deepEqual(printed(scene)[0], [
                `cluster, N s earlier: serving, with 3 of 3 etcd voters healthy; ${KEEPS_QUORUM}`,
                "joined in this run: c4",
                "removed in this run, without a reset: c2",
            ]);
        },
    },
    {
        title: "lists a host as erased although its removal fails afterwards",
        start: SMALL,
        async play(scene) {
            await scene.up({ all: { hooks: { afterRemove: ["exit 6"] } } });
            await scene.tryUp({ pools: { pool: "w1 w2" } });
            assert.deepEqual(failures(scene), [[ONLY_CONTROLLER, "erased in this run: w3"]]);
        },
    },
    {
        title: "does not list a secret host as still to leave if another resource takes it over",
        start: SMALL,
        async play(scene) {
            scene.stack.secretInputs.push("host");
            await scene.up({ cp: "c1 c2", pools: { pool: "w1 w2 renamed=w3" }, per: { w3: { adopt: "takeOver" } } });
            assert.deepEqual(printed(scene)[0]?.slice(1), ["joined in this run: c2"]);
        },
    },
    {
        title: "ends only one of the errors that Ctrl-C causes, and lists no part of a destroy as still to leave",
        start: SMALL,
        async play(scene) {
            scene.once(isCordon, scene.cancel);
            await scene.tryUp({ pools: { pool: "" } });
            assert.equal(errorsOf(scene).length, 3);
            assert.deepEqual(failures(scene), [[ONLY_CONTROLLER, "still to leave: w1, w2, w3"]]);
            await scene.destroy();
            assert.doesNotMatch(errorsOf(scene).join(), /still to leave/);
        },
    },
]);
