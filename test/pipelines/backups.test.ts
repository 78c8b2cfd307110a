import assert from "node:assert/strict";
import { afterEach, describe, it } from "mocha";
import type { Host } from "../../provider/adapters/host";
import { EngineGoneError } from "../../provider/basics/engine";
import { CommandError } from "../../provider/basics/errors";
import { addController, resumeControllerJoin } from "../../provider/pipelines/add-controller";
import { backUpAfter, backUpBefore } from "../../provider/stages/membership/backup";
import { cluster, member, memberId, record } from "../decide/build";
import { callsStartingWith } from "../world/support/fake-calls";
import {
    type OperationFixture,
    type OperationFixtureOptions,
    buildOperation,
    stagesOf,
} from "../world/support/fake-operation";
import { freePort } from "../world/support/server-process";
import { joining } from "./joining";
import { leave, leaving, removeC3 } from "./leaving";
import { LEFT_ALREADY } from "./scenes";

const argv = process.argv;
afterEach(() => void (process.argv = argv));

const AUDIT = "/etc/k0s/audit-policy.yaml";
const CONFIG = { spec: { api: { extraArgs: { "audit-policy-file": AUDIT } } } };
const noSpace = new CommandError({ stage: "backing up", host: "10.0.0.1", what: "the disk is full" });

/** The helper has no space left, at once or after that many backups. */
function failing(after = 0): NonNullable<OperationFixtureOptions["helper"]> {
    let made = 0;
    return {
        backUp: async () => {
            if (made++ === after) throw noSpace;
            return { path: "/b", size: 3, sha256: "ab", missingFiles: [], bundles: [] };
        },
    };
}

const backups = ({ calls }: OperationFixture): string[] =>
    callsStartingWith(calls, "c1 backUp").map((call) => call.slice("c1 backUp ".length));

const add = ({ operation }: OperationFixture): Promise<void> =>
    addController(operation, [operation.cluster.helperController]);

describe("the backups of an operation", () => {
    it("are made on the helper before and after a join and a removal, with the files that k0s.yaml names", async () => {
        const join = joining({ config: CONFIG });
        join.files.set(AUDIT, "");
        await add(join);
        assert.deepEqual(backups(join), [`c3-before-add 5 ${AUDIT}`, `c3-after-add 5 ${AUDIT}`]);
        const removal = leaving({ config: CONFIG });
        await removeC3(removal);
        assert.deepEqual(backups(removal), [`c3-before-remove 5 ${AUDIT}`, `c3-after-remove 5 ${AUDIT}`]);
        const said = removal.lines.filter((line) => line.includes("backup …"));
        assert.match(said[1] ?? "", /^pre-operation backup … 10\.0\.0\.1:\/var\/lib\/pulumi-mke\/backups\/c3-before/);
    });

    it("say which of these files are not there", async () => {
        const archive = { path: "/b", size: 3, sha256: "ab", missingFiles: ["/run/kms.sock"], bundles: [] };
        const world = buildOperation({ helper: { backUp: async () => archive } });
        await backUpBefore(world.operation, "remove");
        assert.ok(world.lines.some((line) => line.includes("omits /run/kms.sock")));
    });

    it("omit image bundles around membership changes, copy them before an upgrade, and include them before the last removal", async () => {
        const requests: string[] = [];
        const backUp: Host["backUp"] = async ({ name, bundles }) => {
            requests.push(`${name} ${bundles}`);
            return { path: "/b", size: 3, sha256: "ab", missingFiles: [], bundles: [] };
        };
        for (const change of ["add", "remove", "upgrade", "destroy"] as const)
            await backUpBefore(buildOperation({ helper: { backUp } }).operation, change);
        assert.deepEqual(requests, [
            "c3-before-add omit",
            "c3-before-remove omit",
            "c3-before-upgrade copy",
            "c3-before-remove include",
        ]);
    });

    it("are left out where the program says so", async () => {
        const world = leaving({ inputs: { backup: { skip: true, unencrypted: false } } });
        await removeC3(world);
        assert.deepEqual(backups(world), []);
        assert.ok(!stagesOf(world).some((stage) => stage.includes("operation backup")));
    });

    const WRITING =
        /^(?!c1 backUp)(lock record|.*(write|put|install|service |annotate|label|patch|delete|remove|reset|Unsch))/;
    it("stop the operation before anything is written when the first one fails", async () => {
        for (const [world, run] of [
            [joining({ helper: failing() }), add],
            [leaving({ helper: failing() }), removeC3],
        ] as const) {
            await assert.rejects(run(world), noSpace);
            assert.equal(stagesOf(world).at(-1), "pre-operation backup");
            assert.deepEqual(
                world.calls.filter((call) => WRITING.test(call)),
                [],
            );
            assert.equal(world.operation.progress.hostChanged, false);
        }
    });

    it("do not hide a bug in the second one", async () => {
        const { operation } = joining({ helper: { backUp: () => Promise.reject(new TypeError("a bug")) } });
        await assert.rejects(backUpAfter(operation, "add"), TypeError);
    });

    it("only warn when the second one fails", async () => {
        const warning = /^warning: the post-operation backup failed\n +.*the disk is full/;
        const join = joining({ helper: failing(1) });
        await add(join);
        assert.equal(join.operation.progress.memberId, memberId("c3"));
        assert.ok(join.lines.some((line) => warning.test(line)));
        assert.equal(stagesOf(join).at(-1), "marking the node");
        const removal = leaving({ helper: failing(1) });
        await removeC3(removal);
        assert.match(removal.lines.at(-1) ?? "", warning);
    });

    it("are not begun when the engine is gone", async () => {
        const port = await freePort();
        const world = buildOperation();
        process.argv = ["node", "/x/cmd/dynamic-provider/index.js", `127.0.0.1:${port}`];
        for (const backUp of [backUpBefore, backUpAfter])
            await assert.rejects(backUp(world.operation, "remove"), EngineGoneError);
        assert.deepEqual(backups(world), []);
    });

    it("are one, afterwards, where an interrupted join is continued", async () => {
        const own = member("c3", { name: "", learner: true });
        const two = cluster({}, ["c1", "c2"]);
        const world = joining({ cluster: { ...two, members: [...two.members, own] } });
        await resumeControllerJoin(world.operation, own);
        assert.deepEqual(backups(world), ["c3-after-add 5"]);
    });

    it("are one, afterwards, where the member went in an earlier run, and none where there never was one", async () => {
        const gone = { cluster: cluster({ members: ["c1", "c2"].map((name) => member(name)) }) };
        const left = { member: undefined, steps: LEFT_ALREADY };
        const resumed = leaving(gone);
        leave(resumed);
        const { operation } = resumed;
        const interrupted = record("remove", { owner: operation.inputs.owner, target: "10.0.0.3", removing: "f03" });
        const heldLock = { ...operation.heldLock, unfinishedOperation: interrupted };
        await removeC3({ ...resumed, operation: { ...operation, heldLock } }, left);
        assert.deepEqual(backups(resumed), ["c3-after-remove 5"]);
        const never = leaving(gone);
        leave(never);
        await removeC3(never, left);
        assert.deepEqual(backups(never), []);
    });

    it("may be taken on the target itself, when that is the helper", async () => {
        const world = buildOperation();
        const own = {
            ...world.operation,
            cluster: { ...world.operation.cluster, helperController: world.operation.target },
        };
        await backUpBefore(own, "remove");
        assert.deepEqual(callsStartingWith(world.calls, "c3 backUp"), ["c3 backUp c3-before-remove 5"]);
    });
});
