import { DELETE_OBJECT, removeRunningNode, LEAVE } from "../../provider/decide/tables/matrix-steps";
import type { Action, RemoveSteps } from "../../provider/decide/tables/matrix-steps";
import { cluster, node, workerHost } from "../decide/build";
import { type OperationFixture, type OperationFixtureOptions, buildOperation } from "../world/support/fake-operation";

/** Steps of a healthy node's removal, as the matrix has them. */
export const HAPPY_WORKER = stepsOf(removeRunningNode({ leave: "none", deleteObject: false }));
export const HAPPY_CONTROLLER = stepsOf(removeRunningNode(LEAVE));
export const LEFT_ALREADY = stepsOf(removeRunningNode(DELETE_OBJECT));

/** w1, which is a Node, or becomes one (`joins`) when its service starts. */
export function workerScene({
    joins = false,
    ...options
}: OperationFixtureOptions & { readonly joins?: boolean } = {}): OperationFixture {
    const { nodes } = cluster();
    const world: OperationFixture = buildOperation({
        name: "w1",
        cluster: cluster({ nodes: joins ? nodes : [...nodes, node("w1")] }),
        ...(joins ? {} : { hostFacts: workerHost("w1") }),
        ...options,
        target: {
            service: async (action) => {
                if (joins && action === "start") world.kube.nodes = [...world.kube.nodes, node("w1")];
            },
            ...options.target,
        },
    });
    return world;
}

function stepsOf(action: Action): RemoveSteps {
    if (action.kind === "remove") return action.steps;
    throw new Error("no removal");
}
