/** The stages with which an update or an upgrade can refuse, for a dry run. */
import type { Findings } from "../decide/plans/findings";
import type { NodeUpdate } from "../decide/tasks/update";
import type { NodeUpgrade } from "../decide/tasks/upgrade";
import { etcdStep } from "../model/etcd-upgrade";
import { checkFlags } from "../stages/checks/check-flags";
import { checkFiles } from "../stages/files/program-files";
import { helperBinary } from "../stages/files/stage-binary";
import type { HostOperation } from "../stages/operation";
import { planReinstall, type ReinstallPlan, requireFiles, tryReinstall } from "../stages/service/plan-reinstall";
import { commandDeadline } from "../stages/timing";
import { stageUpgrade } from "../stages/upgrade/binary";
import { checkCompatibility, validateSettings } from "../stages/upgrade/compatibility";
import { checkEtcdUpgrade } from "../stages/upgrade/etcd";
import { type Check, dryRunChecks } from "./checks";
import { step } from "./pipeline";
import { checkOtherControllers } from "./restart";

interface UpdateContext extends Pick<NodeUpdate, "changes"> {
    /** Set if k0s restarts with another version. */
    readonly upgrade: NodeUpgrade | undefined;
    /** Set by the check of the settings, for the checks after it. */
    reinstall?: ReinstallPlan | undefined;
}

const UPDATE_CHECKS: readonly Check<HostOperation, UpdateContext>[] = [
    {
        name: "compatibility with the new version",
        needs: "cluster",
        steps: ({ kind, cluster, target }, { upgrade }) => {
            if (upgrade === undefined) return false;
            const etcd = kind === "controller" && etcdStep(upgrade.from, upgrade.to);
            return [
                step(checkCompatibility, { ...upgrade, cluster }, []),
                etcd && step(checkEtcdUpgrade, { step: etcd, hosts: [target], isFirst: false }),
            ];
        },
    },
    {
        name: "the new k0s binary",
        needs: "write",
        steps: (operation, { upgrade }) =>
            upgrade && [step(stageUpgrade, upgrade, helperBinary(operation)), step(validateSettings, upgrade)],
    },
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
        steps: (_, context) => async (operation) => {
            const { settings } = context.changes;
            context.reinstall = settings && (await planReinstall(operation, settings, commandDeadline()));
        },
    },
    {
        name: "flags",
        needs: "host",
        // After an upgrade, the new binary reads them.
        steps: ({ kind, target, hostFacts }, { reinstall, upgrade }) => {
            const path = hostFacts.units[kind]?.args[0];
            return (
                upgrade === undefined &&
                reinstall?.unit &&
                path !== undefined &&
                step(checkFlags, { host: target, path })
            );
        },
    },
    {
        name: "files that k0s.yaml refers to",
        needs: "host",
        reads: ["files"],
        isExternal: true,
        steps: (operation, { changes, reinstall: { config } = {} }) => {
            const pending = changes.files ? Object.keys(operation.inputs.files) : [];
            return config && (() => requireFiles(operation, config, commandDeadline(), pending));
        },
    },
    {
        name: "the values in k0s.yaml",
        needs: "write",
        steps: (operation, { reinstall }) =>
            reinstall?.config && (() => tryReinstall(operation, reinstall, commandDeadline())),
    },
    {
        name: "the other controllers",
        needs: "cluster",
        // An upgrade waits for them instead, which its plan shows.
        steps: (_, { changes, reinstall, upgrade }) =>
            upgrade === undefined && (changes.restart || reinstall?.restart) && checkOtherControllers,
    },
];

export function dryRunUpdate(
    operation: HostOperation,
    plan: (NodeUpdate & { readonly kind: "repair" }) | NodeUpgrade,
    unknown?: readonly string[],
): Promise<Findings> {
    const upgrade = plan.kind === "upgrade" && plan.restart ? plan : undefined;
    return dryRunChecks(UPDATE_CHECKS, operation, { changes: plan.changes, upgrade }, unknown);
}
