/**
 * The steps that create ("bootstrap") a new cluster on its first controller.
 *
 * A k0s controller creates a cluster whenever it starts with neither etcd data nor a join token. So the service is
 * first installed without a join token. Once the cluster exists, two steps prevent a second bootstrap:
 * - `addPlaceholderJoinToken` keeps k0s from creating another cluster when the service restarts.
 * - `consumeBootstrapTicket` keeps a later `pulumi up` from creating another cluster.
 *
 * Both steps set `runsAfterEngineExit`, so that they complete the bootstrap even if Pulumi has exited.
 */
import { adviceToPaste, formatMessage } from "../../basics/message";
import { buildInstallFlags } from "../../adapters/k0s/install-flags";
import { parseServiceArgs } from "../../adapters/k0s/unit-file";
import type { Deadline, PollResult } from "../../basics/deadline";
import { reasonOf, recover, RefusedError } from "../../basics/errors";
import { readCluster } from "../../cluster/cluster-view";
import { etcdArchitectureFlags } from "../../decide/host/etcd-architecture";
import { joinRecordOf } from "../../decide/tasks/changes";
import type { OperationRecord } from "../../model/host";
import { pinCheckedNodeName } from "../checks/new-host";
import type { InstallContext } from "../operation";
import { joinInputsOf, writeHostMarker } from "../record-operation";
import { stageValue, loggedStage, stage } from "../stage";
import { COMMAND_SECONDS } from "../timing";
import { waitWithDiagnosis } from "./wait-with-diagnosis";
import { addTokenFlag, readService, TOKEN_FLAG } from "./seal";
import { runK0sInstall, writeBlankToken, writeJoinGuard } from "./install-service";
import { failIfCrashLooping } from "./crash-loop";
import { withCluster } from "../../cluster/with-cluster";

/** The first controller of a cluster that does not exist yet. */
export interface BootstrapNode extends InstallContext {
    readonly version: string;
    /**
     * k0s is still running from an interrupted bootstrap. It is not reinstalled, because other nodes may have joined.
     */
    readonly isAlreadyRunning: boolean;
}

const WAIT_STAGE = "waiting for the new cluster";
/** The title of `addPlaceholderJoinToken` in logs and errors. */
const SEAL_STAGE = "sealing the first controller";
const MAX_RESTARTS = 3;

/** Records the bootstrap in the marker, so that a later run can resume it. */
export const recordBootstrap = stage(
    "recording the operation",
    COMMAND_SECONDS,
    (bootstrapNode: BootstrapNode, deadline: Deadline) =>
        writeHostMarker(bootstrapNode, buildBootstrapRecord(bootstrapNode), deadline),
);

/**
 * Installs the service without a join token file, so that k0s creates a cluster. Replaces a service left by an
 * interrupted run, whose flags may have caused the failure.
 */
export const installBootstrapService = stage(
    "installing k0s",
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const { peerAddress, hostFacts } = bootstrapNode;
        // Keep the Node name that passed the checks, even if the host has been renamed since.
        const inputs = await pinCheckedNodeName(bootstrapNode);
        const extraFlags = [
            ...etcdArchitectureFlags(inputs.role, hostFacts.arch, inputs.installFlags),
            ...(hostFacts.units.controller === undefined ? [] : ["--force"]),
        ];
        const flags = buildInstallFlags(inputs, peerAddress, extraFlags).filter((flag) => flag !== TOKEN_FLAG);
        return runK0sInstall(bootstrapNode, flags, deadline);
    },
);

/** Returns the cluster's ID. */
export const waitForCluster = loggedStage(
    WAIT_STAGE,
    ({ timeouts }) => timeouts.etcdJoin,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const poll = async (): Promise<PollResult<string>> => {
            await failIfCrashLooping(bootstrapNode, { stage: WAIT_STAGE, restarts: MAX_RESTARTS }, deadline);
            const read = readClusterId(bootstrapNode, deadline);
            return recover(read, "any", (error) => ({ pendingReason: error.evidence || reasonOf(error) }));
        };
        const advice = (): string =>
            "Check `journalctl -u k0scontroller` on the host, correct the inputs, and run `pulumi up` again.";
        const id = await waitWithDiagnosis(bootstrapNode, {
            stage: WAIT_STAGE,
            deadline,
            maxInterval: 1000,
            poll,
            advice,
        });
        // The ID is both the return value and the text for the log.
        return stageValue(id, id);
    },
);

async function readClusterId({ inputs }: BootstrapNode, deadline: Deadline): Promise<PollResult<string>> {
    const { host, connection, dataDir, k0s } = inputs;
    const candidates = [{ host, connection }];
    // Connect through the new controller itself. No host is excluded (`target`), and no particular cluster ID or CA is
    // expected.
    return withCluster({ candidates, dataDir, k0sPath: k0s.installPath }, deadline, async (cluster) => {
        const { etcdMembers, helperController } = await readCluster(cluster, {}, deadline);
        const hasEtcdMember = etcdMembers.some(({ memberId }) => memberId === helperController.memberId);
        return hasEtcdMember
            ? { done: helperController.clusterId }
            : { pendingReason: "its EtcdMember does not exist yet" };
    });
}

/**
 * Points the service's `--token-file` flag at a placeholder file, as on a joined controller. If the etcd data is ever
 * lost, k0s then tries to join and fails, instead of creating another cluster. The flag matters only at the next start,
 * so k0s is not restarted.
 */
export const addPlaceholderJoinToken = stage(
    SEAL_STAGE,
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, deadline: Deadline) => {
        const { target } = bootstrapNode;
        const service = await readService(bootstrapNode, deadline);
        if (parseServiceArgs(service.unit, service.init) === undefined) {
            const advice = "Stop k0s on the host and run `pulumi up` again, which reinstalls the service.";
            throw new RefusedError({
                stage: SEAL_STAGE,
                host: target.address,
                what: `cannot find the k0s command in ${service.path}`,
                advice,
            });
        }
        // Write the placeholder file. It contains only a comment, and no usable token.
        await writeBlankToken(bootstrapNode, deadline);
        // k0s ignores the token file if etcd has a database. If that database has no write-ahead log, k0s would still
        // create another cluster. The "join guard" is a systemd drop-in that blocks the start in that case.
        await writeJoinGuard(bootstrapNode, deadline);
        await addTokenFlag(bootstrapNode, service, deadline);
    },
    { runsAfterEngineExit: true },
);

/**
 * The "ticket" is a random ID that permits the stack to bootstrap once. It is stored in the Pulumi state and in this
 * host's marker, and is valid only while the marker's `clusterId` is empty. Writing the new cluster's ID to the marker
 * therefore consumes the ticket. A later run treats the host as a controller of an existing cluster.
 */
export const consumeBootstrapTicket = stage(
    "recording the new cluster",
    COMMAND_SECONDS,
    async (bootstrapNode: BootstrapNode, clusterId: string, deadline: Deadline) => {
        await writeHostMarker(
            { ...bootstrapNode, cluster: { ...bootstrapNode.cluster, helperControllerFacts: { clusterId } } },
            buildBootstrapRecord(bootstrapNode),
            deadline,
        );
        bootstrapNode.log.line(
            formatMessage({
                what: "created the cluster",
                advice: adviceToPaste(
                    "So that this program never creates another, even if its state is lost, set:",
                    `cluster: { id: "${clusterId}" }`,
                ),
            }),
            "quiet",
        );
    },
    { runsAfterEngineExit: true },
);

function buildBootstrapRecord(bootstrapNode: BootstrapNode): OperationRecord {
    const { token, inputs, nodeName, hostFacts, isAlreadyRunning } = bootstrapNode;
    // A running k0s keeps its settings until the join that follows the bootstrap replaces them.
    const installed = isAlreadyRunning ? joinRecordOf(hostFacts) : joinInputsOf(bootstrapNode);
    // `token` is the resource's random ID, not a join token. `baseline` lists the etcd members before the operation.
    return { ...installed, id: token, kind: "add", owner: inputs.owner, target: inputs.host, nodeName, baseline: [] };
}
