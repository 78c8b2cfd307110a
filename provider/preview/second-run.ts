/** What the offline and the live preview say about work that one `pulumi up` cannot finish. */
import { formatMessage } from "../basics/message";
import type { Component } from "../run/program";

export const SECOND_RUN = "a second `pulumi up` is needed";

export const THIRD_CONTROLLER_WARNING = formatMessage({
    what: `${SECOND_RUN}: as one of two voters, this controller restarts only after a third has joined`,
    evidence:
        "Pulumi starts that join after this update. In an upgrade, the workers keep their version until then too.",
});

/** Given two voters: true if the third controller cannot join before this node's update has ended. */
export function precedesThirdController(owner: unknown, component: Component | undefined): boolean {
    const { prefix = "", hosts = [] } = component ?? {};
    return hosts.length > 2 && owner === prefix + (hosts[0]?.key ?? "");
}
