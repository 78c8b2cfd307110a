/**
 * A node runs the new k0s's pre-flight checks when its update begins, or as a dependent of the first controller. But the
 * update of a plain resource may begin only after a controller's restart: a worker follows its controllers, has
 * `dependsOn`, or waits for a slot of `--parallel`. The first controller checks the hosts of those nodes.
 */
import { Deadline } from "../../basics/deadline";
import { reasonOf, recover } from "../../basics/errors";
import { Queue } from "../../basics/queue";
import { settleAll } from "../../basics/settle-all";
import type { StoredNode } from "../../decide/inventory/stored-nodes";
import { planUpgradePreparation } from "../../decide/join/early-copy";
import type { VersionChange } from "../../decide/upgrade/plan-upgrade";
import { declaredVersion } from "../../model/versions/target-version";
import { expandControllers } from "../../inputs/controllers";
import type { NodeInputs, Role, StoredInputs } from "../../model/inputs";
import { willCheck } from "../../model/program/selection";
import { asString } from "../../model/raw-object";
import { isFollower, upgradeTarget, withFollowedVersion } from "../../model/versions/upgrade";
import { isFirstInRun } from "../../run/once";
import { prefetchPath } from "../../stages/files/prefetch-binary";
import { type BinarySource, copyBinaryFrom, helperBinary, PARALLEL_COPIES } from "../../stages/files/stage-binary";
import type { HostContext, HostOperation } from "../../stages/operation";
import { commandDeadline } from "../../stages/timing";
import { stageUpgradeBinary } from "../../stages/upgrade/binary";
import { findMissingSupply } from "../../stages/upgrade/follower-supplies";
import { checkSysinfo, ignoresPreflight, requireAcceptedHost } from "../../stages/upgrade/sysinfo";
import { readStoredNodes } from "../inventory/lists";
import { openOtherHost } from "../reconcile/other-hosts";
import { readPulumiCommand } from "../reconcile/pulumi-command";
import { siblingInputs } from "../reconcile/recorded-controller";
import type { Session } from "../reconcile/session";
import { logOf } from "../reconcile/target";
import { suppliesOf } from "./follower-hold";
import { withTargetVersion } from "./target-version";

const UNSEEN_ADVICE =
    "Pulumi has not shown this node's inputs yet, so change them, or remove the node, in an `up` that keeps the version.";

/** Call once the controller's own binary is staged. Only a rejection by k0s stops the upgrade. */
export async function checkRemainingHosts(
    session: Session,
    operation: HostOperation,
    upgrade: VersionChange,
): Promise<void> {
    const { run, inputs, cluster } = session;
    const { clusterId } = cluster.helperControllerFacts;
    if (!isFirstInRun(run, clusterId, "remaining-hosts")) return;
    const stored = await readStoredNodes(run, inputs.owner);
    if ("unreadable" in stored) return;
    const dependents = run.dependents.listWaitingFor(inputs.owner).map(({ owner }) => owner);
    const nodes = stored.nodes.filter((node) => node.clusterId === clusterId && !dependents.includes(node.owner));
    let source: Promise<BinarySource> | undefined;
    const getSource = (): Promise<BinarySource> =>
        (source ??= stageUpgradeBinary(operation, upgrade, helperBinary(operation)));
    const check = async (node: StoredNode): Promise<void> => {
        const due = await findDueNode(session, node, upgrade);
        if (due === undefined) return;
        await recover(checkHost(session, node, due, getSource), "any", (error) => {
            if (error.concern === "upgrade-refused") throw due.previous ? error : error.withAddedAdvice(UNSEEN_ADVICE);
            logOf(due.inputs).line(`not checked before the controllers' upgrade: ${reasonOf(error)}`);
        });
    };
    const queue = new Queue(PARALLEL_COPIES);
    await settleAll(...nodes.map((node) => queue.run(() => check(node))));
}

interface DueNode {
    /** Without `previous`, these are the controller's, because the nodes of a program usually share their inputs. */
    readonly inputs: NodeInputs;
    /** The stored inputs, if Pulumi has shown the node to this run. */
    readonly previous?: Pick<NodeInputs, "files" | "installFlags">;
}

/** Undefined if the node checks itself in time, or is not upgraded in this run. */
async function findDueNode(
    { run, inputs: own }: Session,
    node: StoredNode,
    { from, to }: VersionChange,
): Promise<DueNode | undefined> {
    const { kind, owner, host, clusterId, resource } = node;
    if (resource === undefined || resource.isPendingDelete) return undefined;
    const { step = "stored", outs, inputs: news } = run.versions.find({ role: kind, owner }) ?? {};
    if (step !== "stored" && outs !== undefined && news !== undefined) {
        const inputs = expandControllers((await withTargetVersion(run, outs, news)) as unknown as StoredInputs);
        const isWaiting = isFollower(inputs) ? step !== "replacing" : step === "planned";
        return isWaiting && upgradeTarget(inputs) === to ? { inputs, previous: outs } : undefined;
    }
    const declared = run.program.resourceOf({ role: kind, owner });
    const stays = host !== undefined && declared !== undefined && (declared.host ?? host) === host;
    const { upgrade, role, dataDir } = resource.outputs;
    const keepsVersion = upgrade === "never" || ![undefined, from, to].includes(declaredVersion(resource.outputs));
    if (!stays || keepsVersion || willCheck(readPulumiCommand(), resource.urn) === false) return undefined;
    const sibling = siblingInputs(run, own, clusterId, { host, owner, dataDir: asString(dataDir) ?? own.dataDir });
    return { inputs: { ...sibling, role: role as Role, files: own.files } };
}

async function checkHost(
    session: Session,
    { token, resource }: StoredNode,
    { inputs, previous }: DueNode,
    getSource: () => Promise<BinarySource>,
): Promise<void> {
    const hostKey = asString(resource?.outputs["hostKey"]);
    if (hostKey === undefined) return;
    const opened = await openOtherHost({ inputs: withFollowedVersion(inputs), state: { hostKey } }, { token });
    const { clusterId } = session.cluster.helperControllerFacts;
    const preparation = planUpgradePreparation(opened.hostFacts, opened.inputs, clusterId);
    const change = preparation === undefined || "skipped" in preparation ? undefined : preparation.change;
    const machine = { ...opened, previousFiles: previous?.files };
    const previousFlags = previous?.installFlags ?? [];
    if (change === undefined || ignoresPreflight(machine, previousFlags)) return;
    if (previous === undefined || !isFollower(inputs)) return checkWithTemporaryCopy(machine, await getSource());
    // A follower that stays behind refuses nothing. Any other would copy this very binary later.
    if ((await findMissingSupply(machine, suppliesOf(session))) !== undefined) return;
    await stageUpgradeBinary(machine, change, await getSource());
    await checkSysinfo(machine, change, previousFlags);
}

/** The node may have a source of its own, so this copy must not pass for its staged binary. */
async function checkWithTemporaryCopy(machine: HostContext, source: BinarySource): Promise<void> {
    const { inputs, target } = machine;
    const path = prefetchPath(inputs);
    await copyBinaryFrom(source, machine, path, Deadline.afterSeconds(inputs.timeouts.binary, "timeouts.binary"));
    try {
        await requireAcceptedHost(machine, { path, version: source.version }, commandDeadline());
    } finally {
        await target.removeFiles([path], commandDeadline());
    }
}
