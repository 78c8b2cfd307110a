import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { type PendingWork, blockingWorkOf, planChangeSequence } from "../../../provider/decide/rollout/change-sequence";
import { computeChanges } from "../../../provider/decide/tasks/changes";
import type { NodeInputs } from "../../../provider/model/inputs";
import { workerHost } from "../build";
import { completeInputs } from "../../../provider/inputs/check";

const repair = { drift: [], action: "nothing", uncordon: false, shouldRecheck: false } as const;
const upgrade = {
    kind: "upgrade",
    from: "1",
    to: "2",
    binary: "k0s",
    restart: true,
    isFirstController: false,
} as const;
const maintenance = { nextStep: "commands", completionRecord: { done: [] } } as const;
const file = { content: "a", mode: "0644", owner: "root", group: "root" };
const FILE = { files: { "/etc/a": file } };
const DROP_IN = { files: { "/etc/k0s/containerd.d/a.toml": file } };
const SETTING = { environment: { GOGC: "80" } };

/** The edit, other work, the expected changes, and what holds other nodes back. */
const ROWS: Readonly<Record<string, [Partial<NodeInputs>, Partial<PendingWork>, string, string]>> = {
    "a label": [{ labels: { a: "b" } }, {}, "", ""],
    "a taint": [{ taints: ["a:NoSchedule"] }, {}, "service", ""],
    "a file": [FILE, {}, "files obsolete-files", ""],
    "a drop-in": [DROP_IN, {}, "files:runtime obsolete-files", "restart"],
    "a drop-in without a kubelet": [{ ...DROP_IN, role: "controller" }, {}, "files obsolete-files", ""],
    "a file and a setting": [{ ...FILE, ...SETTING }, {}, "files service:restart obsolete-files", "restart"],
    "a setting of a stopped node": [SETTING, { repair: { ...repair, action: "start" } }, "service:restart", ""],
    "everything at once": [
        { ...FILE, ...SETTING },
        { upgrade, maintenance },
        "version:restart commands:restart obsolete-files reboot:reboot",
        "upgrade maintenance",
    ],
    "the maintenance of a broken node": [
        {},
        { maintenance, repair: { ...repair, action: "wait-ready" } },
        "commands:restart reboot:reboot service",
        "maintenance",
    ],
};

describe("the plan of an update", () => {
    for (const [title, [edit, work, expected, holds]] of Object.entries(ROWS)) {
        it(`orders and rates the changes for ${title}`, () => {
            const previous = completeInputs("worker", {});
            const inputs = { ...previous, ...edit };
            const changes = computeChanges(inputs, workerHost("w1"), {
                previous,
                changed: Object.keys(edit),
                requestsRestart: false,
            });
            const due = { repair, changes, upgrade: undefined, maintenance: undefined, ...work };
            const sequence = planChangeSequence(due, inputs);
            const words = sequence.map(({ kind, disruption }) =>
                disruption === "none" ? kind : `${kind}:${disruption}`,
            );
            assert.deepEqual([words.join(" "), blockingWorkOf(due, sequence).join(" ")], [expected, holds]);
        });
    }
});
