import type { Host } from "../adapters/host";
import { reasonOf } from "../basics/errors";
import type { Log } from "../basics/log";
import { inputsOnHost } from "../decide/host/layout";
import { preflightFor, preflightProblems } from "../decide/host/preflight";
import { prefetchBinary } from "../stages/files/prefetch-binary";
import { commandDeadline } from "../stages/timing";
import type { AddOnHost } from "./decide";
import type { Session } from "./session";
import type { Decided } from "./settled";

/** Controllers join one at a time. If several are queued, each receives its binary first, in parallel and without the lock. */
export class Prefetch {
    private file: { readonly path: string; readonly target: Host; readonly log: Log } | undefined;

    get path(): string | undefined {
        return this.file?.path;
    }

    async start(session: Session, { situation, plan }: Decided<AddOnHost>): Promise<void> {
        if (this.file !== undefined || !isWorthwhile(session, plan)) return;
        const { log, cluster } = session;
        const { host: hostFacts } = plan;
        const target = session.target.onMachine({ machineId: hostFacts.machineId });
        const inputs = inputsOnHost(session.inputs, hostFacts);
        const path = await prefetchBinary({ inputs, log, cluster, target, hostFacts, clusterFacts: situation.cluster });
        if (path !== undefined) this.file = { path, target, log };
    }

    /** Removes the file if the join did not use it. */
    async discard(): Promise<void> {
        if (this.file === undefined) return;
        const { path, target, log } = this.file;
        await target
            .removeFiles([path], commandDeadline())
            .catch((error: unknown) => log.line(`could not remove ${path}: ${reasonOf(error)}`));
    }
}

function isWorthwhile({ inputs, run, cluster }: Session, { steps, undo, host }: AddOnHost): boolean {
    const { k0sVersion } = cluster.helperFacts;
    const { version = k0sVersion } = inputs.k0s;
    const listed = new Set(inputs.cluster.controllers.map((one) => one.host));
    const others = [...run.addingControllers].filter((other) => other.host !== inputs.host);
    const isQueued =
        inputs.role !== "worker" &&
        others.some((other) => other.cluster.controllers.some((one) => listed.has(one.host)));
    const needsBinary = steps.kind === "join" && undo === undefined && host.binary?.version !== version;
    const isFit =
        version === k0sVersion && preflightProblems(host, preflightFor(inputs, version), inputs.role).length === 0;
    // `beforeAdd` promises to run before any change, and may prepare the directory or the network.
    return isQueued && needsBinary && isFit && inputs.hooks.beforeAdd.length === 0;
}
