import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Host } from "../../../provider/adapters/host";
import { Deadline } from "../../../provider/basics/deadline";
import { CommandError } from "../../../provider/basics/errors";
import { environmentHash } from "../../../provider/model/options/environment";
import type { HostFacts, NodeSettings } from "../../../provider/model/host";
import { writeEnvironment } from "../../../provider/stages/service/environment";
import {
    planReconfigure,
    type ReconfigurePlan,
    validateReconfigure,
} from "../../../provider/stages/service/plan-reconfigure";
import { requireReferencedFiles } from "../../../provider/stages/files/files-in-use";
import { cluster, controllerHost, marker, record, unit, workerHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { fakeMke, mkeConfig } from "../../world/support/fake-mke";
import {
    buildOperation,
    type OperationFixture,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";
import { settingsOf } from "../../../provider/decide/host/applied-inputs";

const FILE = "/etc/systemd/system/k0sworker.service";
const NOTHING: NodeSettings = { installFlags: [], taints: [] };
const program = "/usr/local/bin/k0s";

function worker(args: string, options: OperationFixtureOptions = {}, host: Partial<HostFacts> = {}): OperationFixture {
    const words = `${program} ${args}`.split(" ");
    const units = { controller: undefined, worker: unit(words) };
    const made = buildOperation({ name: "w1", hostFacts: workerHost("w1", { units, ...host }), ...options });
    made.files.set(FILE, `[Service]\nExecStart=${words.join(" ")}\n`);
    return made;
}

const plan = ({ operation }: OperationFixture, before = NOTHING): Promise<ReconfigurePlan | undefined> =>
    planReconfigure(operation, before, Deadline.afterSeconds(60));

describe("planning a change of settings", () => {
    it("plans nothing if the host is up to date", async () => {
        assert.equal(await plan(worker("worker --debug=true", { inputs: { installFlags: ["--debug"] } })), undefined);
    });

    it("adds the program's flags to the service and keeps the existing ones", async () => {
        const found = await plan(
            worker("worker --token-file=/t --theirs=1", { inputs: { installFlags: ["--debug"] } }),
        );
        assert.match(found?.unit?.content ?? "", /ExecStart=\S+ worker --token-file=\/t --theirs=1 --debug=true\n/);
        assert.deepEqual([found?.restart, found?.config], [true, undefined]);
    });

    it("needs no restart if only taints change", async () => {
        const found = await plan(worker("worker", { inputs: { taints: ["a:NoSchedule"] } }));
        assert.deepEqual([found?.restart, found?.unit !== undefined], [false, true]);
    });

    it("restarts after an interrupted change, even if the files are up to date", async () => {
        const settings = [{ installFlags: ["--debug"], taints: [] }];
        const operation = record("reinstall", { settings, restart: true });
        const left = { marker: marker("w1", "worker", { operation }) };
        const found = await plan(worker("worker --debug=true", { inputs: { installFlags: ["--debug"] } }, left));
        assert.deepEqual([found?.restart, found?.unit], [true, undefined]);
        const rollbackFiles = await plan(worker("worker --debug=true", {}, left));
        assert.match(rollbackFiles?.unit?.content ?? "", /ExecStart=\S+ worker\n/);
    });

    it("plans a rollback to the last working settings, even after a killed change", async () => {
        const inputs = { installFlags: ["--debug"] };
        const before = await plan(worker("worker --theirs=1", { inputs }));
        assert.match(before?.rollbackFiles[0]?.content ?? "", /ExecStart=\S+ worker --theirs=1\n/);
        const operation = record("reinstall", { settings: [{ installFlags: ["--debug"], taints: [] }], restart: true });
        const left = { marker: marker("w1", "worker", { operation }) };
        const found = await plan(worker("worker --theirs=1 --debug=true", { inputs }, left));
        assert.equal(found?.unit, undefined);
        assert.deepEqual(
            found?.rollbackFiles.map(({ content }) => content),
            [`[Service]\nExecStart=${program} worker --theirs=1\n`],
        );
    });

    it("plans that rollback also when retrying a change that was rolled back", async () => {
        const inputs = { installFlags: ["--debug"] };
        const operation = record("reinstall", { settings: [{ installFlags: ["--debug"], taints: [] }], restart: true });
        const left = { marker: marker("w1", "worker", { operation }) };
        const found = await plan(worker("worker --theirs=1", { inputs }, left));
        assert.match(found?.unit?.content ?? "", / --debug=true\n/);
        assert.deepEqual(found?.rollbackFiles, [
            { path: FILE, content: `[Service]\nExecStart=${program} worker --theirs=1\n` },
        ]);
    });

    const environment = { HTTP_PROXY: "http://new" };
    const FILES = ["/etc/pulumi-mke/k0s.env", "/etc/systemd/system/k0sworker.service.d/pulumi-mke.conf"];

    it("rewrites a changed environment, with a restart and a rollback to the previous one", async () => {
        const made = worker("worker", { inputs: { environment } });
        const found = await plan(made);
        assert.deepEqual([found?.environment, found?.restart, found?.unit], [true, true, undefined]);
        assert.deepEqual(
            found?.rollbackFiles,
            FILES.map((path) => ({ path, content: undefined })),
        );
        const noted = JSON.stringify(found.settings);
        assert.match(noted, /"environment":"[0-9a-f]{64}"/);
        assert.doesNotMatch(noted, /http/);
        // An adopted node keeps what it has until the program changes it.
        assert.equal(await plan(made, settingsOf(made.operation.inputs)), undefined);
    });

    it("plans a rollback to the last working environment, even after a killed change", async () => {
        const made = worker("worker", { inputs: { environment } });
        await writeEnvironment(made.operation);
        const settings = [settingsOf(made.operation.inputs)];
        const operation = record("reinstall", { settings, restart: true });
        const hostFacts = { ...made.operation.hostFacts, marker: marker("w1", "worker", { operation }) };
        const variables = { HTTP_PROXY: "http://old" };
        const before = { ...NOTHING, environment: environmentHash(variables) ?? "", variables };
        const found = await planReconfigure({ ...made.operation, hostFacts }, before, Deadline.afterSeconds(60));
        assert.deepEqual([found?.environment, found?.restart], [false, true]);
        assert.deepEqual(found?.rollbackFiles, [{ path: FILES[0], content: 'HTTP_PROXY="http://old"\n' }]);
    });

    it("updates the MkeConfig entry, even if the host is up to date", async () => {
        const entry = (flags: readonly string[]) => ({
            role: "worker",
            ssh: { address: "10.0.0.11" },
            installFlags: flags,
        });
        const asked: number[] = [];
        const found = async (
            args: string,
            flags: readonly string[],
            before = NOTHING,
        ): Promise<ReconfigurePlan | undefined> => {
            const options = { inputs: { installFlags: ["--debug"] }, cluster: cluster({ mke: true }) };
            const made = worker(args, options);
            const config = mkeConfig({ hosts: [entry(flags)] });
            Object.assign(made.operation.cluster.kube, { mke: fakeMke(made.calls, { config }) });
            const result = await plan(made, before);
            asked.push(callsStartingWith(made.calls, "mke config").length);
            return result;
        };
        const both = await found("worker", []);
        assert.deepEqual([both?.unit !== undefined, both?.mkeHostChange !== undefined], [true, true]);
        const alone = await found("worker --debug=true", []);
        assert.deepEqual([alone?.unit, alone?.restart, alone?.mkeHostChange !== undefined], [undefined, false, true]);
        assert.equal((await found("worker", ["--debug"]))?.mkeHostChange, undefined);
        // The program did not change its flags: whatever the entry says is not looked at.
        assert.equal(await found("worker --debug=true", [], { installFlags: ["--debug=true"], taints: [] }), undefined);
        assert.deepEqual(asked, [1, 1, 1, 0]);
    });

    const inputs = { installFlags: ["--debug"] };
    const refused: readonly [title: string, scene: () => OperationFixture, says: RegExp][] = [
        ["a drop-in has a command of its own", () => other("worker --theirs=1"), /does not contain the command/],
        [
            "a flag and its value are two words",
            () => worker("worker --taints a:NoSchedule", { inputs }),
            /is not in the format that `k0s/,
        ],
        [
            "systemd would exchange a part of a flag",
            () => worker("worker", { inputs: { installFlags: ["--theirs=$HOME"] } }),
            /a flag with `\$`/,
        ],
        [
            "a flag is given by a short name",
            () => worker("worker -c=/etc/other.yaml", { inputs }),
            /is not in the format that `k0s/,
        ],
        [
            "there is no such file",
            () => without(worker("worker", { inputs })),
            /is not in the format that `k0s install` writes/,
        ],
        [
            "neither init system runs",
            () => worker("worker", { inputs }, { init: "other" }),
            /neither systemd nor OpenRC/,
        ],
        [
            "the environment changes",
            () => worker("worker", { inputs: { installFlags: ["--env=A=1"] } }),
            /--env cannot be changed/,
        ],
    ];
    for (const [title, made, says] of refused) {
        it(`is refused where ${title}`, async () => {
            await assert.rejects(plan(made()), (error: Error) => {
                assert.match(error.message, says);
                assert.match(
                    error.message,
                    /Nothing was changed on this node\.\nRunbook: docs\/runbook\.md#k0s-settings/,
                );
                return true;
            });
        });
    }

    function other(args: string): OperationFixture {
        const made = worker("worker", { inputs });
        made.files.set(FILE, `[Service]\nExecStart=${program} ${args}\n`);
        return made;
    }

    function without(made: OperationFixture): OperationFixture {
        made.files.clear();
        return made;
    }
});

describe("validating changed settings with k0s", () => {
    const k0sConfig = { spec: { api: { extraArgs: { "audit-policy-file": "/etc/k0s/audit.yaml" } } } };
    const says = (output: string): Partial<Host> => ({
        installService: () =>
            Promise.reject(new CommandError({ stage: "", what: "k0s install failed", exitCode: 1, evidence: output })),
    });
    const controller = (output: string, more: OperationFixtureOptions = {}): OperationFixture => {
        const units = { controller: unit([program, "controller", "--config=/etc/k0s/k0s.yaml"]), worker: undefined };
        const hostFacts = controllerHost("c3", { units });
        const made = buildOperation({ hostFacts, inputs: { k0sConfig }, target: says(output), ...more });
        made.files.set(
            "/etc/systemd/system/k0scontroller.service",
            `ExecStart=${program} controller --config=/etc/k0s/k0s.yaml\n`,
        );
        made.files.set("/etc/k0s/audit.yaml", "rules: []");
        return made;
    };
    const attempt = async (made: OperationFixture): Promise<void> => {
        const { k0sConfig: wanted } = made.operation.inputs;
        const found = await plan(made, wanted === undefined ? { ...NOTHING, k0sConfig } : NOTHING);
        assert.ok(found?.config !== undefined);
        await requireReferencedFiles(made.operation, found.config, Deadline.afterSeconds(60));
        await validateReconfigure(made.operation, found, Deadline.afterSeconds(60));
    };

    it("passes if k0s reports only that the service exists, and leaves no temporary file", async () => {
        const made = controller("Error: failed to install controller service: Init already exists: /etc/…");
        await attempt(made);
        assert.deepEqual([...made.files.keys()].sort(), [
            "/etc/k0s/audit.yaml",
            "/etc/systemd/system/k0scontroller.service",
        ]);
    });

    it("reports k0s's error without the values", async () => {
        const made = controller('Error: invalid node config: spec.api: Invalid value: "/etc/k0s/audit.yaml"');
        await assert.rejects(
            attempt(made),
            /k0s does not accept these settings\n {2}Error: invalid node config: spec\.api: Invalid value: "…"\n/,
        );
        assert.equal(made.files.has("/run/pulumi-mke-k0s.yaml"), false);
    });

    const refusedAndUntouched = async (made: OperationFixture, says: RegExp): Promise<void> => {
        const before = [...made.files];
        await assert.rejects(attempt(made), (error: Error) => {
            assert.match(error.message, says);
            assert.match(
                error.message,
                /Create them on this host.*\nNothing was changed on this node\.\nRunbook: .*#k0s-settings/,
            );
            return true;
        });
        assert.deepEqual([...made.files], before);
        assert.deepEqual(callsStartingWith(made.calls, "c3 writeFile", "c3 installService", "c3 service"), []);
    };

    it("is not attempted if a directly or indirectly referenced file is missing", async () => {
        const made = controller("");
        made.files.delete("/etc/k0s/audit.yaml");
        await refusedAndUntouched(
            made,
            /missing files\s+\/etc\/k0s\/audit\.yaml \(spec\.api\.extraArgs\.audit-policy-file\)/,
        );
        made.files.set("/etc/k0s/audit.yaml", "plugins: [{configuration: {kubeConfigFile: /etc/k0s/inner.conf}}]");
        await refusedAndUntouched(made, /missing files\s+\/etc\/k0s\/inner\.conf \(\/etc\/k0s\/audit\.yaml\)/);
    });

    it("is not attempted if a removed setting falls back to another controller's file", async () => {
        const spec = { api: { extraArgs: { "audit-policy-file": "/etc/k0s/theirs.yaml" } } };
        const made = controller("", { inputs: {}, config: { spec } });
        made.files.set("/etc/k0s/k0s.yaml", JSON.stringify(k0sConfig));
        await refusedAndUntouched(made, /missing files\s+\/etc\/k0s\/theirs\.yaml \(spec\.api/);
    });
});
