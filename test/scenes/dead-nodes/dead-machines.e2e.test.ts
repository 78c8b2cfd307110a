// @shards 3
import assert from "node:assert/strict";
import { it } from "mocha";
import { ABC, asAdvised, Outage, PERMITTED } from "../e2e/outage";
import { describeEngine, watchVoters } from "../e2e/scene";

const FIVE = { ...ABC, d: "c4", e: "c5" };

describeEngine("dead machines and one pulumi up", (start) => {
    it("replaces the first controller of a list and a worker, in 0.2.0 state, after a refresh and beside another dead worker", async () => {
        const outage = await Outage.start(start, { controllers: ["c2", "c1", "c3"], workers: ["w1", "w2"] });
        await outage.forgetLifecycles();
        await outage.powerOff("c2", "w1", "w2");
        const voters = watchVoters(outage.scene);
        await outage.reaches(
            { controllers: ["c4", "c1", "c3"], workers: ["w3", "w2"], ...PERMITTED },
            { refresh: true },
        );
        assert.deepEqual(voters, [2, 3]);
    });

    it("replaces two of five controllers, although the second waits for the first @long", async () => {
        const controllers = { ...FIVE, a: "c2", b: "c1" };
        const outage = await Outage.start(start, { controllers, ...PERMITTED });
        await outage.powerOff("c2", "c5");
        const voters = watchVoters(outage.scene);
        await outage.reaches({ controllers: { ...controllers, a: "c6", e: "c7" } });
        assert.deepEqual(voters, [4, 3, 4, 5]);
    });

    it("replaces plain resources, and deletes one with the command that the error prints @long", async () => {
        const outage = await Outage.start(start, { controllers: FIVE, workers: { x: "w1" }, plain: true });
        await outage.powerOff("c4", "c5", "w1");
        const workers = { x: "w2" };
        await outage.reaches({ controllers: { ...ABC, d: "c6", e: "c7" }, workers, ...PERMITTED });

        await outage.powerOff("c7");
        const renamed = { controllers: { ...ABC, d: "c6", f: "c8" }, workers };
        await asAdvised(await outage.refuses(renamed, /all must be healthy to add a controller/), () =>
            outage.reaches(renamed),
        );

        await outage.powerOff("w2");
        const shrunk = { ...renamed, workers: {} };
        await asAdvised(await outage.refuses(shrunk, /onUnreachable is "fail"/), () => outage.reaches(shrunk));
    });

    it("does not remove a protected predecessor until the option is dropped @long", async () => {
        const outage = await Outage.start(start, { controllers: ABC, ...PERMITTED });
        await outage.up({ opts: { c: { protect: true } } });
        await outage.powerOff("c3");
        const swapped = { controllers: { a: "c1", b: "c2", d: "c4" } };
        await asAdvised(await outage.refuses(swapped, /has the option protect/), () => outage.up({}));
        await outage.reaches(swapped);
    });
});

describeEngine("the limits of a control plane", (start) => {
    it("follow the host list, except in a targeted delete, in a destroy, and if they are explicit @long", async () => {
        const outage = await Outage.start(start, { controllers: { ...ABC, d: "c4" } });
        const { engine } = outage.scene;
        const target = [await engine.urnOf("controller-d")];
        await outage.refuses({ controllers: ABC }, /minControllers \(4\)[^]*without `--target`/, { target });
        await assert.rejects(
            engine.destroyWithProgram(outage.program({ controllers: ABC })),
            /minControllers \(4\)|nothing permits that/,
        );
        await outage.refuses({ controllers: ABC, plane: { cluster: { minControllers: 4 } } }, /minControllers \(4\)/);
        await outage.reaches({ controllers: ABC });

        await outage.powerOff("c3");
        await outage.reaches({ controllers: { a: "c1", b: "c2" }, ...PERMITTED }, { refresh: true });
    });

    it("leave room to replace five controllers; a tight explicit one warns, and refuses the join that exceeds it @long", async () => {
        const outage = await Outage.start(start, { controllers: FIVE });
        const controllers = { a: "c6", b: "c7", c: "c8", d: "c9", e: "c10" };
        await assert.rejects(
            outage.up({ controllers, plane: { cluster: { maxControllers: 7 } } }),
            /there would be 8 controllers, more than cluster.maxControllers \(7\)/,
        );
        assert.match(
            outage.scene.engine.output.join(""),
            /warning: if all new hosts join[^]*set `cluster.maxControllers` to 10/,
        );
        assert.equal(outage.members().length, 7);
        await outage.reaches({ controllers });
    });
});

describeEngine(
    "a cluster whose machines are all gone",
    (start) => {
        it("is not destroyed, and the printed commands finish the job @long", async () => {
            const layout = { controllers: { a: "c1", b: "c2" }, workers: { x: "w1" }, ...PERMITTED };
            const outage = await Outage.start(start, { ...layout, plane: { onDestroy: "reset" } });
            const { engine } = outage.scene;
            await outage.powerOff("c1", "c2", "w1");
            const error = await engine.destroy().then(() => "it succeeded", String);
            await engine.shell(/pulumi state delete .*/.exec(error)?.[0] ?? assert.fail(error));
            assert.deepEqual(await engine.resourceNames("Node"), ["controller-a", "controller-b"]);
            await engine.shell(/pulumi stack export .*/.exec(error)?.[0] ?? assert.fail(error));
            assert.deepEqual(await engine.resourceNames("Node"), []);
        });
    },
    /quorum|ghost/,
);
