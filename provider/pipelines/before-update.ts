/**
 * The checks that can refuse a node's update. `pulumi up` runs them before any hook, drain or stop. A dry run runs only
 * the read-only checks.
 */
import type { HostView } from "../adapters/host";
import type { Findings } from "../decide/plans/findings";
import type { Upgrade } from "../decide/plans/plan-upgrade";
import { disrupts, hasChange, sequenceOf, withoutRepairs } from "../decide/plans/sequence";
import type { Changes } from "../decide/tasks/changes";
import type { NodeUpdate } from "../decide/tasks/update";
import { etcdStep } from "../model/etcd-upgrade";
import { checkFlags } from "../stages/checks/check-flags";
import { requireFiles, requireUnused } from "../stages/files/files-in-use";
import { checkFiles, obsoleteFiles } from "../stages/files/program-files";
import { type BinarySource, helperBinary } from "../stages/files/stage-binary";
import { checkRebootTool } from "../stages/maintenance/reboot";
import type { HostOperation } from "../stages/operation";
import { compareSettings } from "../stages/service/foresee-reinstall";
import { type ReinstallPlan, tryReinstall } from "../stages/service/plan-reinstall";
import { planRedirect } from "../stages/service/redirect-kubelet";
import { commandDeadline } from "../stages/timing";
import { binaryOf, previousPath, stagedPath, stageUpgrade } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { type Check, dryRunChecks } from "./checks";
import { pipeline, Result, step } from "./pipeline";
import { expectedReinstall } from "./reinstall-node";
import { checkOtherControllers } from "./restart";

export interface UpgradeContext {
    readonly upgrade: Upgrade;
    /** The other controllers that are checked along with this node. `etcd.hosts` lists all hosts that may run etcd. */
    readonly controllers: readonly HostView[];
    readonly etcd: { readonly hosts: readonly HostView[]; readonly isFirst: boolean };
    /** The host to copy the new binary from. Once this node has received the binary, it becomes the source. */
    readonly source: Result<BinarySource>;
}

/** These checks run while an upgrade is prepared, before any node is taken out of service. */
export const UPGRADE_CHECKS: Readonly<Record<"compatibility" | "binary", Check<HostOperation, UpgradeContext>>> = {
    compatibility: {
        name: "compatibility with the new version",
        needs: "cluster",
        steps: ({ kind, cluster }, { upgrade, controllers, etcd }) => {
            const change = kind === "controller" && etcdStep(upgrade.from, upgrade.to);
            return [
                step(checkCompatibility, { ...upgrade, cluster }, controllers),
                change && step(checkEtcdUpgrade, { ...etcd, step: change }),
            ];
        },
    },
    binary: {
        name: "the new k0s binary",
        needs: "write",
        steps: (_, { upgrade, source }) => [
            source.from(stageUpgrade, upgrade, source.value),
            step(validateSettings, upgrade),
        ],
    },
};

export interface UpdateContext extends NodeUpdate {
    /** How the k0s service must be reconfigured. Set by the check named "the k0s settings". */
    readonly reinstall: Result<ReinstallPlan | undefined>;
}

export function updateContextOf(plan: NodeUpdate): UpdateContext {
    return { ...plan, reinstall: plan.changes.settings === undefined ? new Result(undefined) : expectedReinstall() };
}

const UPDATE_CHECKS: readonly Check<HostOperation, UpdateContext>[] = [
    {
        name: "`files`",
        needs: "host",
        reads: ["files"],
        isExternal: true,
        steps: (_, { changes }) => changes.files && checkFiles,
    },
    {
        name: "the k0s settings",
        needs: "cluster",
        reads: ["k0sConfig", "environment", "taints"],
        steps: (_, { changes: { settings }, reinstall }) => settings && reinstall.from(compareSettings, settings),
    },
    {
        name: "files that k0s.yaml refers to",
        needs: "host",
        reads: ["files", "k0sConfig", "environment", "taints"],
        isExternal: true,
        steps: (operation, { changes, maintenance, sequence, reinstall: { value: plan } }) => {
            const { files, maintenance: { commands = [] } = {} } = operation.inputs;
            const deleted = changes.files ? obsoleteFiles(operation, changes.previous.files) : [];
            const willReadFiles = plan?.config !== undefined || disrupts(sequence, "restart");
            // Maintenance commands may create the files. In that case the files are checked after the commands have
            // run.
            const mayAppear = maintenance?.from === "commands" && commands.length > 0;
            return [
                () => requireUnused(operation, plan, deleted, commandDeadline()),
                willReadFiles &&
                    !mayAppear &&
                    (() => requireFiles(operation, plan?.config, commandDeadline(), changes.files ? files : {})),
            ];
        },
    },
    {
        name: "the values of the k0s settings",
        needs: "write",
        steps: (operation, context) => {
            const { value: plan } = context.reinstall;
            if (plan === undefined || (plan.config ?? plan.unit) === undefined) return false;
            return async () => tryReinstall(operation, plan, commandDeadline(), await nextBinary(operation, context));
        },
    },
    {
        name: "flags",
        needs: "host",
        // Skip this if the version changes, because the current binary is not the one that will parse the flags.
        steps: (operation, { reinstall, upgrade, rollback }) =>
            (upgrade ?? rollback) === undefined &&
            reinstall.value?.unit &&
            step(checkFlags, { host: operation.target, path: binaryOf(operation) }),
    },
    {
        name: "the kubelet's next API server",
        needs: "cluster",
        isExternal: true,
        steps: (operation, { repair: { lostServer }, changes }) =>
            lostServer && (() => planRedirect(operation, lostServer, formerControllers(changes), commandDeadline())),
    },
    {
        name: "the tool that reports a required reboot",
        needs: "host",
        reads: ["maintenance"],
        isExternal: true,
        steps: (_, { sequence }) => disrupts(sequence, "reboot") && checkRebootTool,
    },
    {
        name: "the other controllers",
        needs: "cluster",
        // An upgrade or maintenance skips this check: its plan waits for the other controllers instead of failing.
        steps: (operation, context) => {
            const { sequence } = withComparedSettings(operation, context);
            if (hasChange(sequence, "version", "commands", "reboot")) return false;
            return disrupts(withoutRepairs(sequence), "restart") && checkOtherControllers;
        },
    },
    {
        name: "the effects of a reboot",
        needs: "cluster",
        steps:
            ({ log }, { warnings }) =>
            () =>
                warnings.forEach((warning) => log.warn(warning)),
    },
];

/**
 * The plan only estimates whether new settings need a restart. This updates it with the result of comparing them on the
 * host.
 */
export function withComparedSettings({ inputs }: HostOperation, context: UpdateContext): UpdateContext {
    const changes = { ...context.changes, settingsRestart: context.reinstall.value?.restart === true };
    return { ...context, changes, sequence: sequenceOf({ ...context, changes }, inputs) };
}

export function formerControllers({ previous }: Changes): string[] {
    return previous.cluster.controllers.map(({ host }) => host);
}

/**
 * The path of the binary that an upgrade or rollback will install. Undefined if an interrupted run has already moved it
 * into place.
 */
async function nextBinary({ target }: HostOperation, { upgrade, rollback }: NodeUpdate): Promise<string | undefined> {
    const path = upgrade ? stagedPath(upgrade.binary) : rollback && previousPath(rollback.binary);
    return path !== undefined && (await target.exists(path, commandDeadline())) ? path : undefined;
}

export const checkBeforeUpdate = pipeline((_: HostOperation, context: UpdateContext) =>
    UPDATE_CHECKS.map(({ steps }) => step(pipeline(steps), context)),
);

export function dryRunUpdate(
    operation: HostOperation,
    plan: NodeUpdate,
    unknown?: readonly string[],
): Promise<Findings> {
    const [context, { upgrade }] = [updateContextOf(plan), plan];
    if (upgrade?.restart !== true) return dryRunChecks(UPDATE_CHECKS, operation, context, unknown);
    const alone = {
        controllers: [],
        etcd: { hosts: [operation.target], isFirst: false },
        source: new Result(helperBinary(operation)),
    };
    const checks = [...Object.values(UPGRADE_CHECKS), ...UPDATE_CHECKS];
    return dryRunChecks<HostOperation, UpdateContext & UpgradeContext>(
        checks,
        operation,
        { ...context, ...alone, upgrade },
        unknown,
    );
}
