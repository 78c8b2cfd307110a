import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { Host } from "../../../provider/adapters/host";
import { Deadline } from "../../../provider/basics/deadline";
import { CommandError, LockError } from "../../../provider/basics/errors";
import type { HostFacts } from "../../../provider/model/host";
import type { K0sSource } from "../../../provider/model/inputs";
import {
    blankLeftoverToken,
    installService,
    restartService,
    startService,
    withJoinToken,
} from "../../../provider/stages/service/install-service";
import { blankHost, controllerHost, workerHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { JOIN_TOKEN } from "../../world/support/fake-host";
import {
    type OperationFixtureOptions,
    type OperationFixture,
    buildOperation,
} from "../../world/support/fake-operation";
import { stageOutcome } from "../../world/support/stage-outcome";

const TOKEN_FILE = "/etc/k0s/k0stoken";
const soon = (): Deadline => Deadline.after(5000);
const failed = new Error("the join failed");

const tokenOn = ({ files }: OperationFixture): string => files.get(TOKEN_FILE) ?? "absent";

function isRetired(world: OperationFixture): void {
    assert.deepEqual(callsStartingWith(world.calls, "c1 invalidate"), ["c1 invalidateJoinToken abcdef"]);
    assert.match(tokenOn(world), /^# used by pulumi-mke/);
}

/** The token is nowhere but in the file it was written to. */
function isSecret({ calls, lines }: OperationFixture, error: unknown = ""): void {
    const said = [...calls, ...lines, error instanceof Error ? `${error.message}${error.stack ?? ""}` : String(error)];
    assert.ok(!said.join("\n").includes(JOIN_TOKEN), said.join("\n"));
}

/** What the join fails with. */
const failureOf = async (world: OperationFixture, join: () => Promise<unknown>): Promise<unknown> => {
    try {
        await withJoinToken(world.operation, join);
    } catch (error) {
        return error;
    }
    return undefined;
};

describe("a join token", () => {
    it("is stored in a root-only file on the host during the join", async () => {
        const world = buildOperation();
        let duringJoin = "";
        await withJoinToken(world.operation, async () => (duringJoin = tokenOn(world)));
        assert.equal(duringJoin, JOIN_TOKEN);
        assert.equal(world.calls[1], `c3 writeFile ${TOKEN_FILE} 600`);
    });

    it("expires after half an hour, whatever the join's outcome", async () => {
        const lives: number[] = [];
        const createJoinToken: Host["createJoinToken"] = async ({ expirySeconds }) => {
            lives.push(expirySeconds);
            return { token: JOIN_TOKEN, id: "abcdef" };
        };
        await withJoinToken(buildOperation({ helper: { createJoinToken } }).operation, async () => undefined);
        assert.deepEqual(lives, [30 * 60]);
    });

    for (const name of ["c3", "w1"]) {
        it(`has the role of ${name}`, async () => {
            const world = buildOperation({ name });
            await withJoinToken(world.operation, async () => undefined);
            assert.equal(world.calls[0], `c1 createJoinToken ${name === "c3" ? "controller" : "worker"}`);
        });
    }

    it("is invalid and blank after the join", async () => {
        const world = buildOperation();
        await withJoinToken(world.operation, () => installService(world.operation));
        isRetired(world);
        isSecret(world);
    });

    it("is invalidated and blanked after a failed join, whose error is reported", async () => {
        const world = buildOperation();
        const error = await failureOf(world, () => Promise.reject(failed));
        assert.equal(error, failed);
        isRetired(world);
        isSecret(world, error);
    });

    it("is invalid also when it could not be written to the host", async () => {
        let writes = 0;
        const world: OperationFixture = buildOperation({
            target: {
                writeFile: async (path, content) => {
                    writes += 1;
                    if (writes === 1) throw failed;
                    world.files.set(path, content.toString());
                },
            },
        });
        let joined = false;
        const error = await failureOf(world, async () => (joined = true));
        assert.equal(error, failed);
        assert.equal(joined, false);
        isRetired(world);
    });

    const stubborn: OperationFixtureOptions = {
        helper: { invalidateJoinToken: () => Promise.reject(new Error("helper away")) },
    };

    it("is blanked even if the helper cannot invalidate it, which fails the join", async () => {
        const world = buildOperation(stubborn);
        assert.match(String(await failureOf(world, async () => undefined)), /helper away/);
        assert.match(tokenOn(world), /^# used/);
    });

    it("is invalidated after a join despite a brief API outage", async () => {
        let away = true;
        const invalidateJoinToken = async (): Promise<void> => {
            if (!away) return;
            away = false;
            throw new CommandError({
                stage: "invalidating the join token",
                host: "c1",
                what: "k0s failed",
                exitCode: 1,
            });
        };
        const world = buildOperation({ helper: { invalidateJoinToken } });
        await withJoinToken(world.operation, async () => undefined);
        assert.deepEqual(callsStartingWith(world.calls, "c1 invalidate").length, 2);
        assert.match(tokenOn(world), /^# used/);
    });

    it("is reported, without its value, if it cannot be invalidated after a failed join", async () => {
        const world = buildOperation(stubborn);
        const error = await failureOf(world, () => Promise.reject(failed));
        assert.equal(error, failed);
        assert.match(world.lines.join(), /could not be invalidated and stays valid until it expires: helper away/);
        isSecret(world, error);
    });

    it("is invalidated but kept on workers whose k0s version decodes it at every start", async () => {
        const version = "v1.35.1+k0s.0";
        const { operation } = buildOperation();
        const k0s = { ...operation.inputs.k0s, version };
        const worker = buildOperation({ name: "w1", inputs: { k0s } });
        await withJoinToken(worker.operation, async () => undefined);
        assert.equal(tokenOn(worker), JOIN_TOKEN);
        assert.deepEqual(callsStartingWith(worker.calls, "c1 invalidate"), ["c1 invalidateJoinToken abcdef"]);

        const controller = buildOperation({ inputs: { k0s } });
        await withJoinToken(controller.operation, async () => undefined);
        isRetired(controller);
    });
});

describe("a join token that a killed join left behind", () => {
    const blank = async (
        name: string,
        change: Partial<HostFacts>,
        k0s: Partial<K0sSource> = {},
    ): Promise<OperationFixture> => {
        const facts = name === "c3" ? controllerHost(name, change) : workerHost(name, change);
        const world = buildOperation({
            name,
            hostFacts: facts,
            inputs: { k0s: { installPath: "/usr/local/bin/k0s", ...k0s } },
        });
        world.files.set(TOKEN_FILE, JOIN_TOKEN);
        await blankLeftoverToken(world.operation, soon());
        return world;
    };

    it("is blanked on a managed host", async () => {
        const world = await blank("c3", { tokenFile: "token" });
        assert.match(tokenOn(world), /^# used/);
    });

    it("is left alone if the host is unmanaged, it is already blank, or the worker needs it at every start", async () => {
        const kept = [
            await blank("c3", { tokenFile: "token", marker: undefined }),
            await blank("c3", { tokenFile: "blank" }),
            await blank("w1", { tokenFile: "token" }, { version: "v1.35.1+k0s.0" }),
        ];
        assert.deepEqual(kept.map(tokenOn), [JOIN_TOKEN, JOIN_TOKEN, JOIN_TOKEN]);
    });
});

describe("the service", () => {
    it("is installed with the helper's cloud provider flags", async () => {
        const world = buildOperation();
        Object.assign(world.operation.cluster.helperControllerFacts, {
            args: ["controller", "--enable-cloud-provider"],
        });
        assert.equal(await stageOutcome(world, installService), "with --enable-cloud-provider");
        const [installed = ""] = callsStartingWith(world.calls, "c3 installService controller");
        assert.ok(installed.endsWith(" --enable-cloud-provider"), installed);
    });

    it("inherits the shared controller flags from the helper, and logs only their names", async () => {
        const world = buildOperation();
        const args = ["controller", "--enable-dynamic-config=true", "--disable-components=helm", "--profile=big"];
        Object.assign(world.operation.cluster.helperControllerFacts, { args });
        assert.equal(await stageOutcome(world, installService), "with --enable-dynamic-config --disable-components");
        const [installed = ""] = callsStartingWith(world.calls, "c3 installService controller");
        assert.ok(installed.endsWith(" --enable-dynamic-config --disable-components=helm"), installed);
    });

    it("sets ETCD_UNSUPPORTED_ARCH on a 32-bit ARM controller, unless the program does", async () => {
        const installed = async (arch: string, flags: readonly string[] = [], name = "c3"): Promise<string> => {
            const world = buildOperation({
                name,
                hostFacts: blankHost(name, { arch }),
                inputs: { installFlags: flags },
            });
            await installService(world.operation);
            return callsStartingWith(world.calls, `${name} installService`).join();
        };
        assert.match(await installed("arm"), / --env=ETCD_UNSUPPORTED_ARCH=arm/);
        for (const own of ["--env=ETCD_UNSUPPORTED_ARCH=arm", "-e=ETCD_UNSUPPORTED_ARCH=arm"]) {
            assert.equal((await installed("arm", [own])).split("ETCD_UNSUPPORTED_ARCH").length, 2);
        }
        const besides = await installed("arm", ["--env=HTTPS_PROXY=http://proxy"]);
        assert.match(besides, / --env=ETCD_UNSUPPORTED_ARCH=arm --env=HTTPS_PROXY=http:\/\/proxy/);
        for (const [arch, name] of [
            ["arm64", "c3"],
            ["amd64", "c3"],
            ["arm", "w1"],
        ] as const) {
            assert.doesNotMatch(await installed(arch, [], name), /ETCD_UNSUPPORTED_ARCH/);
        }
    });

    it("fails with k0s's error, without the program's values, if k0s rejects it", async () => {
        const output = 'invalid argument "s3cret" for "--labels" flag: "s3cret" is no pair';
        const refusing: OperationFixtureOptions = {
            inputs: { installFlags: ["--labels=s3cret"] },
            target: {
                installService: () =>
                    Promise.reject(
                        new CommandError({
                            stage: "installing k0s",
                            host: "c3",
                            what: "failed",
                            exitCode: 1,
                            evidence: output,
                        }),
                    ),
            },
        };
        await assert.rejects(installService(buildOperation(refusing).operation), (error) => {
            assert.ok(error instanceof CommandError);
            assert.equal(error.evidence, 'invalid argument "…" for "--labels" flag: "…" is no pair');
            assert.doesNotMatch(`${error.message}${error.stack ?? ""}`, /s3cret/);
            return true;
        });
    });

    it("is installed with flags that name the token's file and not the token", async () => {
        const world = buildOperation();
        await withJoinToken(world.operation, () => installService(world.operation));
        const [installed = ""] = callsStartingWith(world.calls, "c3 installService controller");
        assert.match(installed, new RegExp(`--token-file=${TOKEN_FILE}`));
    });

    it("is enabled and started under the lock", async () => {
        const world = buildOperation({ name: "w1" });
        await startService(world.operation);
        assert.deepEqual(world.calls, ["lock assertHeld", "w1 service enable worker", "w1 service start worker"]);
    });

    it("is restarted under the lock", async () => {
        const world = buildOperation();
        await restartService(world.operation);
        assert.deepEqual(world.calls, ["lock assertHeld", "c3 service restart controller"]);
    });

    it("is not touched without the lock", async () => {
        for (const act of [startService, restartService]) {
            const world = buildOperation();
            world.loseLock();
            await assert.rejects(act(world.operation), LockError);
            assert.deepEqual(callsStartingWith(world.calls, "c3"), []);
        }
    });
});
