import { TOKEN_LIFETIME_SECONDS } from "../../model/membership/worker-group";
import { redactUserValues } from "../../adapters/k0s/redact-values";
import { buildInstallFlags } from "../../adapters/k0s/install-flags";
import { JOIN_GUARD_PATH, renderJoinGuard } from "../../adapters/k0s/join-guard";
import { TOKEN_PATH } from "../../adapters/k0s/paths";
import { clusterFlagsOf } from "../../decide/join/cluster-flags";
import { type Deadline, waitFor } from "../../basics/deadline";
import { messageOf, recover } from "../../basics/errors";
import { flagNames } from "../../model/machine/flags";
import { VERSION_REQUIRING_JOIN_TOKEN } from "../../model/versions/k0s-version";
import { pinCheckedNodeName } from "../checks/new-host";
import type { HostOperation, InstallContext, HostContext } from "../operation";
import { loggedStage, stage } from "../stage";
import { COMMAND_SECONDS, commandDeadline } from "../timing";
import { withMkeDefaults } from "../../decide/mke/node-defaults";
import { readMkeDefaults } from "../mke/node-defaults";
import { joinVersionOf } from "../checks/preflight";
import { requireStillStartable } from "./require-startable";

const TOKEN_MODE = 0o600;
const GUARD_MODE = 0o644;
/**
 * Replaces a used join token. The host probe recognises this text as "no token". k0s reads the file only when it must
 * join.
 */
const BLANK_TOKEN = "# used by pulumi-mke; the token was invalidated\n";

/**
 * Runs the join with a short-lived token on the host, and invalidates the token whatever the outcome. If both the join
 * and the invalidation fail, the join's error is thrown.
 */
export async function withJoinToken(operation: HostOperation, join: () => Promise<unknown>): Promise<void> {
    const { dataDir } = operation.cluster.helperControllerFacts;
    const k0sPath = await operation.cluster.locateBinary(commandDeadline());
    const request = { k0sPath, dataDir, role: operation.kind, expirySeconds: TOKEN_LIFETIME_SECONDS };
    // An existing controller creates the token. It is only ever written to a file, never to a command line or a log.
    const { token, id: tokenId } = await operation.cluster.helperController.createJoinToken(request, commandDeadline());
    try {
        await operation.target.writeFile(TOKEN_PATH, token, TOKEN_MODE, commandDeadline());
        await join();
    } catch (error) {
        await revokeJoinToken(operation, tokenId, commandDeadline()).catch((failure: unknown) => {
            operation.log.line(
                `the join token could not be invalidated and stays valid until it expires: ${messageOf(failure)}`,
                "quiet",
            );
        });
        throw error;
    }
    await revokeTokenWithRetries(operation, tokenId, commandDeadline());
}

/**
 * Invalidates the token with retries. The new controller may briefly interrupt the API, and k0s's command makes only
 * one attempt, so without retries a successful join could be reported as failed.
 */
async function revokeTokenWithRetries(operation: HostOperation, tokenId: string, deadline: Deadline): Promise<void> {
    await waitFor<true>({
        stage: "invalidating the join token",
        host: operation.cluster.helperController.address,
        deadline,
        isUninterruptible: true,
        poll: () => {
            const revoked = revokeJoinToken(operation, tokenId, deadline).then(() => ({ done: true }) as const);
            return recover(revoked, ["command-failed"], (error) => ({
                pendingReason: error.evidence || error.message,
            }));
        },
    });
}

/**
 * Runs `k0s install` with the node's flags, the flags that all controllers share, and the flags that etcd needs on this
 * architecture. Also sets the cloud provider's flags, because adding them later would require a reconfiguration.
 */
export const installService = stage(
    "installing k0s",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        const { peerAddress, hostFacts } = operation;
        const inputs = withMkeDefaults(await pinCheckedNodeName(operation), await readMkeDefaults(operation));
        const mkeConfig = operation.clusterFacts.mke ? await operation.cluster.kube.mke.config() : undefined;
        const helper = operation.cluster.helperControllerFacts;
        const flags = clusterFlagsOf(inputs, { helper, mke: mkeConfig, arch: hostFacts.arch });
        // The join guard is a systemd drop-in that keeps a controller from starting a second cluster. Write it first,
        // because a run that resumes an interrupted join does not change an installed service.
        await writeJoinGuard(operation, deadline);
        await runK0sInstall({ ...operation, inputs }, buildInstallFlags(inputs, peerAddress, flags), deadline);
        // Log only the names, because values may be secret.
        return flags.length === 0 ? undefined : `with ${[...new Set(flagNames(flags))].join(" ")}`;
    },
);

/** Runs `k0s install`; its error output is stripped of values that may be secret. */
export async function runK0sInstall(
    { target, kind, inputs }: HostContext,
    flags: readonly string[],
    deadline: Deadline,
): Promise<void> {
    await recover(target.installService(inputs.k0s.installPath, kind, flags, deadline), ["command-failed"], (error) => {
        throw error.withDetails({ evidence: redactUserValues(error.evidence, inputs) });
    });
}

export async function writeJoinGuard(
    { target, kind, inputs, hostFacts }: HostContext,
    deadline: Deadline,
): Promise<void> {
    if (kind !== "controller" || hostFacts.init !== "systemd") return;
    await target.writeFile(JOIN_GUARD_PATH, renderJoinGuard(inputs.dataDir), GUARD_MODE, deadline);
}

export function writeBlankToken({ target }: HostContext, deadline: Deadline): Promise<void> {
    return target.writeFile(TOKEN_PATH, BLANK_TOKEN, TOKEN_MODE, deadline);
}

type LockedHost = HostContext & Pick<InstallContext, "heldLock">;

export const startService = loggedStage("starting k0s", COMMAND_SECONDS, enableAndStartK0s);

/** For a service that this operation has not installed, and whose files may have changed since it last ran. */
export const startExistingService = loggedStage(
    "starting k0s",
    COMMAND_SECONDS,
    async (operation: HostOperation, deadline: Deadline) => {
        await requireStillStartable(operation);
        await enableAndStartK0s(operation, deadline);
    },
);

export const restartService = loggedStage("restarting k0s", ({ timeouts }) => timeouts.stop, restartK0s);

/** Also enables the service, because an interrupted removal may have disabled it. */
export async function enableAndStartK0s({ target, kind, heldLock }: LockedHost, deadline: Deadline): Promise<void> {
    await heldLock.assertHeld();
    await target.service("enable", kind, deadline);
    await target.service("start", kind, deadline);
}

export async function restartK0s({ target, kind, heldLock }: HostOperation, deadline: Deadline): Promise<void> {
    await heldLock.assertHeld();
    await target.service("restart", kind, deadline);
}

/** Blanks the token that an interrupted join has left on the host. */
export async function blankLeftoverToken(operation: HostOperation, deadline: Deadline): Promise<void> {
    const { hostFacts } = operation;
    // The file still holds a real token, and the marker shows that pulumi-mke manages this host.
    const hasManagedToken = hostFacts.tokenFile === "token" && hostFacts.marker !== undefined;
    if (hasManagedToken && !needsTokenAtStart(operation)) await writeBlankToken(operation, deadline);
}

/** Workers of one k0s release decode the join token at every start, so their token file must not be blanked. */
function needsTokenAtStart(operation: HostOperation): boolean {
    return operation.kind === "worker" && joinVersionOf(operation) === VERSION_REQUIRING_JOIN_TOKEN;
}

/** Invalidates the token in the cluster and blanks it on the host. The second step runs even if the first fails. */
async function revokeJoinToken(operation: HostOperation, tokenId: string, deadline: Deadline): Promise<void> {
    const { cluster } = operation;
    const { dataDir } = cluster.helperControllerFacts;
    try {
        const k0sPath = await cluster.locateBinary(deadline);
        await cluster.helperController.invalidateJoinToken(k0sPath, dataDir, tokenId, deadline);
    } finally {
        if (!needsTokenAtStart(operation)) await writeBlankToken(operation, deadline);
    }
}
