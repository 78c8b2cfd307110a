import type { Topic } from "../../../provider/basics/topics";
import type { SimEvent } from "../../world/sim";
import type { BootstrapFixture } from "../../world/engine/bootstrap-fixture";

export interface BootstrapCase {
    readonly title: string;
    /** The runbook section whose advice the case follows. */
    readonly topic?: Topic;
    readonly play: (site: BootstrapFixture) => Promise<void>;
}

export const ONE = ["c1"];
export const TWO = ["c1", "c2"];
export const THREE = ["c1", "c2", "c3"];

export function isStart({ detail, values }: SimEvent): boolean {
    return detail === "service" && values?.["ACTION"] === "start";
}

/** Too late for the checks that precede a bootstrap, so that the joins are refused. */
export function blockPeerPortOnStart({ sim }: BootstrapFixture): void {
    sim.onEvent((event) => {
        if (!isStart(event)) return;
        sim.onEvent(undefined);
        sim.getHost("c1").addFirewallRule({ port: 2380 });
    });
}
