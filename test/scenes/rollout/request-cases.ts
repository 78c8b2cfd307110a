/** What a rollout reads from the API. A listing of all Nodes costs more as the cluster grows, and every node repeats it. */
import assert from "node:assert/strict";
import { RESOURCES } from "../../world/sim";
import { CORDON_ANNOTATION } from "../../../provider/decide/host/names";
import type { RolloutCase } from "../../world/engine/fleet";
import { addSystemPods } from "../../world/engine/harm";

export const REQUEST_CASES: readonly RolloutCase[] = [
    {
        title: "lists the Nodes five times to restart a worker, and never lists the pods of its peers",
        start: { controllers: ["c1"], workers: ["w1"], others: ["w2"] },
        async play(fleet) {
            addSystemPods(fleet.sim);
            const urls: string[] = [];
            fleet.sim.api.onResponse = ({ url }) => urls.push(decodeURIComponent(url));
            await fleet.up({ pool: { restartTriggers: [1] } });
            const count = (text: string): number => urls.filter((url) => url.includes(text)).length;
            assert.deepEqual(fleet.restarted, ["w1"]);
            // The run's search for unfinished changes, one plan before the turn, two in it, and `maxUnavailable`.
            assert.deepEqual({ nodes: count("/nodes?"), peerPods: count("nodeName=w2") }, { nodes: 5, peerPods: 0 });
        },
    },
    {
        title: "counts a worker against maxUnavailable that became unavailable after the plan",
        start: { controllers: ["c1"], workers: ["w1", "w2"], pool: { maxUnavailable: 1 } },
        async play(fleet) {
            const { sim } = fleet;
            let cordoned = "";
            fleet.once(
                ({ values }) => values?.["body"]?.includes("pulumi-mke-away-") === true,
                ({ values }) => {
                    cordoned = values?.["body"]?.includes("away-w1") === true ? "w2" : "w1";
                    sim.cluster.store.update(RESOURCES.nodes, cordoned, (node) => {
                        node.spec = { ...node.spec, unschedulable: true };
                        node.metadata.annotations = { ...node.metadata.annotations, [CORDON_ANNOTATION]: "other" };
                    });
                },
            );
            const errors = await fleet.tryUp({
                pool: { maxUnavailable: 1, restartTriggers: [1], timeouts: { lock: 10 } },
            });
            assert.match(errors, /maxUnavailable/);
            assert.deepEqual(
                fleet.restarted.filter((name) => name !== cordoned),
                [],
            );
        },
    },
];
