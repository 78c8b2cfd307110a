/** How a program declares its nodes, and what else must not change the outcome of an edit. */
import { BALANCER_HOOKS, type SceneStart } from "../engine/scene";
import type { TrialRandom } from "./random";

/** Another host in a list is a new resource under `new-names`, and a new `host` of the same resource under `new-hosts`. */
export const FORMS = ["components", "new-names", "new-hosts"] as const;
/** `node-local` is k0s's node-local load balancing. With `none`, each worker uses one controller. */
export const BALANCERS = ["nlb", "node-local", "none"] as const;

/** An absent field leaves the scene as it is. */
export interface Setup {
    readonly form?: (typeof FORMS)[number] | undefined;
    readonly balancer?: (typeof BALANCERS)[number] | undefined;
    /** The seed of `Stack.shuffleCalls`. */
    readonly order?: number | undefined;
}

export function drawSetup(random: TrialRandom): Setup {
    return { form: random.pick(FORMS), balancer: random.pick(BALANCERS), order: 1 + random.below(1000) };
}

export function withSetup(start: SceneStart, { form = "components", balancer }: Setup): SceneStart {
    const plain = ({ components: false, "new-names": true, "new-hosts": "by position" } as const)[form];
    if (balancer === undefined) return { ...start, plain };
    return {
        ...start,
        plain,
        balancer: balancer === "node-local" ? undefined : balancer,
        plane: { ...start.plane, hooks: balancer === "nlb" ? BALANCER_HOOKS : {} },
    };
}
