/** The edits that a sweep interrupts. Each starts from the smallest cluster that shows it. */
import { taintKeysOf } from "../../engine/leftovers";
import { isControllerName } from "../../engine/queries";
import { BALANCER_HOOKS, type Scene, type SceneStart } from "../../engine/scene";
import type { SceneProgram } from "../../engine/scene-program";
import { controllersOf, K0S_YAML, withSpec } from "../../engine/settings";
import type { SimHost } from "../../sim";
import { K0S_VERSION } from "../../sim/cluster-setup";
import { Manifests } from "../../sim/k0s/manifests";
import { readConfig } from "../../sim/k0s/node-config";
import { NEXT_PATCH, runningVersion, upgradeTo } from "../../support/upgrade";

export interface SweptEdit {
    readonly start: SceneStart;
    /** Prepares the adopted cluster, and returns the changes to the program. */
    readonly prepare: (scene: Scene) => Partial<SceneProgram>;
    /** A worker that the stack joins before the edit, and releases as `pulumi state delete` does. It must stay. */
    readonly released?: string;
    /** The different edit that may follow the interrupted one. Default: w4 replaces w2. */
    readonly other?: (scene: Scene) => Partial<SceneProgram>;
    /** The signs of the edit on a declared host. A retry must leave all of them true, and a revert all false. */
    readonly signs?: (host: SimHost, scene: Scene) => readonly boolean[];
    /** The signs show an event, such as a reboot, which no revert can undo. */
    readonly isEvent?: true;
    /** Returns the error or warning that must decline a revert, if the edit has passed an irreversible step. */
    readonly refusalOfRevert?: (scene: Scene) => RegExp | undefined;
}

const SMALL = { cp: "c1", pools: { pool: "w1 w2" } } satisfies SceneStart;
const BALANCED = {
    ...SMALL,
    cp: "c1 c2 c3",
    balancer: "nlb",
    plane: { hooks: BALANCER_HOOKS },
} satisfies SceneStart;

/** The k0s processes that ran before an edit. */
const formerDaemons = new WeakSet<object>();

/** An upgrade is irreversible once the previous binary has been deleted. */
function hasCompletedUpgrade(host: SimHost): boolean {
    return runningVersion(host) === NEXT_PATCH && host.files.list("/usr/local/bin").length === 1;
}

/** Each new machine image brings three new machines. */
function thirdGeneration(scene: Scene): Partial<SceneProgram> {
    for (const name of ["c8", "c9"]) scene.addMachine(name);
    scene.retarget(`${scene.targets} c8 c9`);
    return { cp: "c7 c8 c9" };
}

export const SWEPT_EDITS = {
    move: {
        start: { ...SMALL, all: { drain: { rules: [{ volumes: "move" }] } } },
        prepare({ apps }) {
            apps.add({ name: "db", kind: "StatefulSet", volume: "local", readiness: "probe", on: ["w2"] });
            return { pools: { pool: "w1" } };
        },
    },
    worker: { start: SMALL, prepare: () => ({ pools: { pool: "w3 w2" } }) },
    controller: { start: BALANCED, prepare: () => ({ cp: "c1 c2 c4" }), other: () => ({ cp: "c1 c2 c5" }) },
    controllers: { start: BALANCED, prepare: () => ({ cp: "c4 c5 c6" }), other: thirdGeneration },
    everything: {
        start: BALANCED,
        prepare: () => ({ cp: "c4 c5 c6", pools: { pool: "w3 w4" } }),
        other: (scene) => ({ ...thirdGeneration(scene), pools: { pool: "w5 w6" } }),
    },
    shrink: { start: { ...BALANCED, cp: "c1 c2", pools: { pool: "w1" } }, prepare: () => ({ cp: "c1" }) },
    upgrade: {
        start: { ...BALANCED, all: { upgrade: "in-place", k0s: { version: K0S_VERSION } } },
        prepare: ({ sim }) => ({ all: upgradeTo(sim, NEXT_PATCH) }),
        refusalOfRevert: ({ sim }) =>
            sim.hosts.some(hasCompletedUpgrade) ? /is a downgrade|is not downgraded|is no longer k0s/ : undefined,
        signs: (host) => [runningVersion(host) === NEXT_PATCH],
    },
    reboot: {
        start: BALANCED,
        prepare: () => ({ all: { maintenance: { id: "1", reboot: "always" } } }),
        signs: ({ bootCount }) => [bootCount > 0],
        isEvent: true,
    },
    restart: {
        start: BALANCED,
        prepare({ sim }) {
            for (const { units } of sim.hosts) if (units.daemon) formerDaemons.add(units.daemon);
            return { all: { restartTriggers: ["1"] } };
        },
        signs: ({ units: { daemon } }) => [daemon !== undefined && !formerDaemons.has(daemon)],
        isEvent: true,
    },
    labels: {
        start: SMALL,
        prepare: () => ({ all: { labels: { tier: "gold" }, taints: ["tier=gold:PreferNoSchedule"] } }),
        signs: ({ name }, scene) => [
            scene.node(name)?.metadata.labels?.["tier"] === "gold",
            taintKeysOf(scene.node(name)).includes("tier"),
        ],
    },
    setting: {
        start: BALANCED,
        prepare({ sim }) {
            new Manifests(sim.cluster);
            return withSpec({ api: { extraArgs: { "event-ttl": "2h" } } });
        },
        signs(host, scene) {
            if (!isControllerName(host.name)) return [];
            const running = controllersOf(scene).find((daemon) => daemon.host === host)?.config.raw.spec;
            return [readConfig(host, K0S_YAML).spec, running].map((spec) =>
                JSON.stringify(spec ?? {}).includes("event-ttl"),
            );
        },
    },
    join: { start: SMALL, prepare: () => ({ pools: { pool: "w1 w2 w3" } }) },
    release: { start: SMALL, released: "w5", prepare: () => ({ pools: { pool: "w1 w2 w3" } }) },
} satisfies Record<string, SweptEdit>;
