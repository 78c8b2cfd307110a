import { installFlags } from "../../adapters/k0s/install-flags";
import { TOKEN_PATH } from "../../adapters/k0s/paths";
import { argumentsIn, unitPath, withArguments } from "../../adapters/k0s/unit-file";
import { openHost } from "../../adapters/ssh/pool";
import type { Deadline, PollResult } from "../../basics/deadline";
import { MkeError, reasonOf, RefusedError } from "../../basics/errors";
import { silentLog } from "../../basics/log";
import { readCluster } from "../../cluster/cluster-view";
import { connectCluster } from "../../cluster/helper";
import { etcdArchitectureFlags } from "../../decide/host/etcd-architecture";
import type { OperationRecord } from "../../model/host";
import { withSettledName } from "../checks/new-host";
import type { Installation } from "../operation";
import { markHost } from "../record-operation";
import { answer, milestone, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { explainedWait } from "./explained-wait";
import { putContent } from "./file-content";
import { installWith, writeBlankToken, writeJoinGuard } from "./install-service";
import { failIfCrashLooping } from "./service-stays";

/** The first controller of a cluster that does not exist yet. */
export interface BootstrapNode extends Installation {
    readonly version: string;
    /**
     * k0s is still running from an interrupted bootstrap. It is not reinstalled, because other nodes may have joined.
     */
    readonly keepsRunning: boolean;
}

const TOKEN_FLAG = `--token-file=${TOKEN_PATH}`;
const WAITING = "waiting for the new cluster";
/** "Sealing" prevents the first controller from ever creating another cluster; see `addPlaceholderJoinToken`. */
const SEALING = "sealing the first controller";
const RESTARTS_TO_GIVE_UP = 3;

export const recordBootstrap = stage(
    "recording the operation",
    COMMAND_SECONDS,
    (bootstrapNode: BootstrapNode, deadline: Deadline) => markHost(bootstrapNode, recordOf(bootstrapNode), deadline),
);

/**
 * Installs the service without a join token file, so that k0s creates a cluster. Replaces a service left by an
 * interrupted run, whose flags may have caused the failure.
 */
export const installFirstService = stage(
    "installing k0s",
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const { peerAddress, hostFacts } = bootstrapNode;
        const inputs = await withSettledName(bootstrapNode);
        const more = [
            ...etcdArchitectureFlags(inputs.role, hostFacts.arch, inputs.installFlags),
            ...(hostFacts.units.controller === undefined ? [] : ["--force"]),
        ];
        const flags = installFlags(inputs, peerAddress, more).filter((flag) => flag !== TOKEN_FLAG);
        return installWith(bootstrapNode, flags, deadline);
    },
);

/** Returns the cluster's ID. */
export const waitForCluster = milestone(
    WAITING,
    ({ timeouts }) => timeouts.etcdJoin,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const poll = async (): Promise<PollResult<string>> => {
            await failIfCrashLooping(bootstrapNode, { stage: WAITING, restarts: RESTARTS_TO_GIVE_UP }, deadline);
            return readClusterId(bootstrapNode, deadline).catch((error: unknown) => {
                if (error instanceof MkeError) return { seen: error.details.output ?? reasonOf(error) };
                throw error;
            });
        };
        const advice = (): string =>
            "Check `journalctl -u k0scontroller` on the host, correct the inputs, and run `pulumi up` again.";
        const id = await explainedWait(bootstrapNode, {
            stage: WAITING,
            deadline,
            maxInterval: 1000,
            poll,
            advice,
        });
        return answer(id, id);
    },
);

async function readClusterId({ inputs }: BootstrapNode, deadline: Deadline): Promise<PollResult<string>> {
    const { host, connection, dataDir, k0s } = inputs;
    const candidates = [{ host, connection }];
    const request = {
        candidates,
        target: undefined,
        pins: {},
        openHost,
        log: silentLog,
        dataDir,
        k0sPath: k0s.installPath,
    };
    const cluster = await connectCluster(request, deadline);
    try {
        const { etcdMembers, helper } = await readCluster(cluster, {}, deadline);
        const isPublished = etcdMembers.some(({ memberId }) => memberId === helper.memberId);
        return isPublished ? { done: helper.clusterId } : { seen: "its EtcdMember does not exist yet" };
    } finally {
        cluster.close();
    }
}

/**
 * Adds a placeholder join token to the service, as on a joined controller. If the etcd data is ever lost, k0s then
 * fails instead of creating another cluster. The flag matters only at the next start, so k0s is not restarted.
 */
export const addPlaceholderJoinToken = stage(
    SEALING,
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const { target, hostFacts } = bootstrapNode;
        const init = hostFacts.init === "openrc" ? "openrc" : "systemd";
        const path = unitPath(init, "controller");
        const unit = (await target.readFile(path, deadline))?.toString() ?? "";
        const args = argumentsIn(unit, init);
        if (args === undefined) {
            const advice = "Stop k0s on the host and run `pulumi up` again, which reinstalls the service.";
            throw new RefusedError({
                stage: SEALING,
                host: target.address,
                what: `cannot find the k0s command in ${path}`,
                advice,
            });
        }
        await writeBlankToken(bootstrapNode, deadline);
        await writeJoinGuard(bootstrapNode, deadline);
        if (!args.includes(TOKEN_FLAG)) {
            await putContent(
                bootstrapNode,
                { path, content: withArguments(unit, init, [...args, TOKEN_FLAG]) },
                deadline,
            );
        }
        await target.service("reread", "controller", deadline);
    },
    { startsWithoutEngine: true },
);

/**
 * Writes the new cluster's ID to pulumi-mke's state file on the host. This uses up the "ticket", the stack's permission
 * to bootstrap once: a later run finds a nearly complete join, and does not bootstrap again.
 */
export const consumeBootstrapTicket = stage(
    "recording the new cluster",
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, clusterId: string, deadline: Deadline) => {
        await markHost(
            { ...bootstrapNode, cluster: { ...bootstrapNode.cluster, helperFacts: { clusterId } } },
            recordOf(bootstrapNode),
            deadline,
        );
        bootstrapNode.log.line(
            `created the cluster. Set \`cluster: { id: "${clusterId}" }\` so that this program never creates another, even if its state is lost`,
            "quiet",
        );
    },
    { startsWithoutEngine: true },
);

function recordOf({ token, inputs, nodeName }: BootstrapNode): OperationRecord {
    return { id: token, kind: "add", owner: inputs.owner, target: inputs.host, nodeName, baseline: [] };
}
