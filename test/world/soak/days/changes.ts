/** The columns of the grid: common changes to a program. */
import type { SceneProgram } from "../../engine/scene-program";
import { isWorkerName } from "../../engine/queries";
import { withSpec } from "../../engine/settings";
import type { SimHost } from "../../sim";
import { ControllerDaemon } from "../../sim/k0s/controller";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../../support/upgrade";
import type { ChangeKind } from "../workloads/intent";
import type { Day } from "./day";

export type ChangeName = "add" | "drop" | "workers" | "controllers" | "upgrade" | "reboot" | "flag" | "refresh";

export interface Change {
    /** Absent if the change removes no node. */
    readonly removal?: ChangeKind;
    readonly edit: (day: Day) => Partial<SceneProgram>;
    /** The kind of change that reverts this one. Absent if a trial never reverts it. */
    readonly inverse?: ChangeName;
    /** Inspects one declared host after the run. */
    readonly isApplied?: (host: SimHost) => boolean;
    /** As `pulumi up --refresh`. */
    readonly refreshes?: true;
}

/** Replaces w1 with w4, c2 with c5, and so on. */
const successorsOf = (hosts: string): string => hosts.replace(/\d/g, (digit) => String(Number(digit) + 3));

export const CHANGES: Readonly<Record<ChangeName, Change>> = {
    add: { inverse: "drop", edit: ({ variation }) => ({ pools: { pool: `${variation.workers} w4` } }) },
    drop: {
        removal: "shrink",
        inverse: "add",
        edit: ({ variation }) => ({ pools: { pool: variation.workers.replace("w3", "-") } }),
    },
    workers: {
        removal: "replacement",
        inverse: "workers",
        edit: ({ variation }) => ({ pools: { pool: successorsOf(variation.workers) } }),
    },
    controllers: {
        removal: "replacement",
        inverse: "controllers",
        edit: ({ variation }) => ({ cp: successorsOf(variation.controllers) }),
    },
    upgrade: {
        edit: ({ sim }) => ({ all: upgradeTo(sim, NEXT_PATCH) }),
        isApplied: (host) => runningVersion(host) === NEXT_PATCH,
    },
    reboot: {
        edit: () => ({ all: { maintenance: { id: "1", reboot: "always" } } }),
        isApplied: ({ bootCount }) => bootCount > 0,
    },
    flag: {
        inverse: "flag",
        edit: () => withSpec({ api: { extraArgs: { "event-ttl": "2h" } } }),
        isApplied: ({ name, units: { daemon } }) =>
            isWorkerName(name) ||
            (daemon instanceof ControllerDaemon &&
                JSON.stringify(daemon.config.raw.spec?.api ?? {}).includes('"event-ttl":"2h"')),
    },
    refresh: { edit: () => ({}), refreshes: true },
};
