/** What must hold in every language, for a program that creates its machines itself. */
import assert from "node:assert/strict";
import { installed, refusalOf, RESET } from "../e2e/edits";
import type { Cloud } from "../../world/support/machines";
import type { EndToEndScene } from "../../world/support/engine-scene";
import { writesIn } from "../e2e/scene";

/** A program, as plain data. Each host has a machine at a fixed address, which is deleted first. */
export interface Site {
    /** Names in the simulation, by key. */
    readonly controllers: Readonly<Record<string, string>>;
    readonly workers: readonly string[];
    readonly plane?: object;
    readonly pool?: object;
    /** The machines that have the new image. */
    readonly renewed?: readonly string[];
    /** The resources that stand for each worker's target attachments, and the way in which the worker refers to them. */
    readonly attachments?: { readonly ports: readonly number[]; readonly as: "triggers" | "dependsOn" };
    readonly exportKubeconfig?: true;
}

export interface Operator extends EndToEndScene {
    readonly cloud: Cloud;
    /** Without a preview. */
    readonly up: (edit?: Partial<Site>, options?: { continueOnError: true }) => Promise<unknown>;
    readonly preview: (edit?: Partial<Site>) => Promise<unknown>;
}

interface LanguageScene {
    readonly title: string;
    /** Its hosts already form a cluster, which the stack adopts before `play`. */
    readonly site: Site;
    readonly play: (operator: Operator) => Promise<void>;
}

const SMALL = { controllers: { old: "c1" }, workers: ["w1", "w2"], plane: RESET };
const IN_PLACE = { strategy: "in-place" };

export const LANGUAGE_SCENES: readonly LanguageScene[] = [
    {
        title: "destroys only the worker of a targeted machine",
        site: SMALL,
        async play(operator) {
            const output = await operator.engine.command(
                "destroy",
                "--skip-preview",
                "--yes",
                "--target",
                "**::w1",
                "--target-dependents",
            );
            assert.deepEqual(installed(operator), ["c1", "w2"]);
            assert.match(output, /warning: .*ERASED/);
            assert.doesNotMatch(output, /new host joins/);
        },
    },
    {
        title: "keeps minControllers when the controllers' machines get a new image",
        site: {
            controllers: { a: "c1", b: "c2", c: "c3" },
            workers: [],
            plane: { ...RESET, ...IN_PLACE, cluster: { minControllers: 2 } },
        },
        play: (operator) =>
            assertOneAtATime(
                operator,
                ["c2", "c3"],
                /1 controller would be left, but cluster.minControllers requires 2/,
            ),
    },
    {
        title: "keeps maxUnavailable when the workers' machines get a new image",
        site: { ...SMALL, pool: { ...IN_PLACE, maxUnavailable: 1 } },
        play: (operator) =>
            assertOneAtATime(operator, ["w1", "w2"], /0 workers would be left, but maxUnavailable requires 1/),
    },
    {
        title: "erases no node when attachments move from triggers to dependsOn and a port is added",
        site: { ...SMALL, workers: ["w1"], attachments: { ports: [80], as: "triggers" } },
        async play({ sim, engine, up }) {
            const since = sim.events.length;
            await up({ attachments: { ports: [80, 443], as: "dependsOn" } });
            assert.doesNotMatch(writesIn(sim, since).join(), /reset|service/);
            const { resources } = (await engine.state()).deployment as {
                resources: { urn: string; dependencies?: string[] }[];
            };
            const attachment = await engine.urnOf("w1-443");
            assert.deepEqual(
                resources.filter(({ dependencies }) => dependencies?.includes(attachment)).map(({ urn }) => urn),
                [await engine.urnOf("prod-pool-w1")],
            );
        },
    },
    {
        title: "keeps the kubeconfig when a controller is appended",
        site: { ...SMALL, workers: [], exportKubeconfig: true },
        async play({ sim, engine, up }) {
            const before = await engine.outputs();
            assert.equal(before["clusterId"]?.value, sim.cluster.id);
            sim.addJoinedNode("c2", "controller+worker");
            await up({ controllers: { old: "c1", new: "c2" } });
            assert.deepEqual(await engine.outputs(), before);
        },
    },
    {
        title: "erases no node for a machine that fails under --continue-on-error",
        site: { ...SMALL, workers: ["w1"] },
        async play(operator) {
            operator.cloud.isFull = true;
            const output = await refusalOf(operator, () => operator.up({ workers: ["w2"] }, { continueOnError: true }));
            assert.match(output, /no capacity/);
            assert.deepEqual([installed(operator), operator.cloud.ended], [["c1", "w1"], []]);
        },
    },
];

/** The preview refuses two machines. So does a retry without one, while the first node is away. The advice then works. */
async function assertOneAtATime(
    operator: Operator,
    renewed: readonly [string, string],
    refusal: RegExp,
): Promise<void> {
    const { cloud, up, preview } = operator;
    const [all, first] = [installed(operator), { renewed: renewed.slice(0, 1) }];
    assert.match(await refusalOf(operator, () => preview({ renewed })), refusal);

    cloud.isFull = true;
    assert.match(await refusalOf(operator, () => up(first)), /no capacity/);
    cloud.isFull = false;
    assert.match(await refusalOf(operator, () => up({ renewed })), refusal);
    assert.ok(installed(operator).includes(renewed[1]));

    await up(first);
    assert.deepEqual(installed(operator), all);
}
