import assert from "node:assert/strict";
import { createServer, type Server } from "node:net";
import { afterEach, beforeEach, describe, it } from "mocha";
import { Deadline, type PollResult, waitFor } from "../../provider/basics/deadline";
import { engineAddress, EngineGoneError, requireEngine, twiceInARow } from "../../provider/basics/engine";
import { withLock } from "../../provider/lock";
import { textLog, silentLog } from "../../provider/basics/log";
import { stage } from "../../provider/stages/stage";
import { buildOperation } from "../world/support/fake-operation";
import { freePort } from "../world/support/server-process";

const { inputs } = buildOperation().operation;
const PROVIDER = "/x/node_modules/@pulumi/pulumi/cmd/dynamic-provider/index.js";

describe("the engine's address", () => {
    it("is the last argument of a dynamic-provider process", () => {
        const address = { host: "127.0.0.1", port: 4321 };
        assert.deepEqual(engineAddress(["node", PROVIDER, "--flag", "127.0.0.1:4321"]), address);
        assert.deepEqual(engineAddress(["node", PROVIDER.replaceAll("/", "\\"), "127.0.0.1:4321"]), address);
    });

    it("is undefined in any other process, whatever its arguments", () => {
        assert.equal(engineAddress(["node", "/x/bin/mocha", "127.0.0.1:4321"]), undefined);
        assert.equal(engineAddress(["node"]), undefined);
    });

    it("is undefined if the last argument is not an address", () => {
        assert.equal(engineAddress(["node", PROVIDER, "--help"]), undefined);
        assert.equal(engineAddress(["node", PROVIDER]), undefined);
    });
});

describe("twiceInARow", () => {
    it("is true from the second consecutive positive check on", async () => {
        const seen = [true, false, true, false, true, true];
        const poll = twiceInARow(async () => seen.shift() ?? assert.fail("looked once too often"));
        const believed: boolean[] = [];
        for (let count = seen.length; count > 0; count -= 1) believed.push(await poll());
        assert.deepEqual(believed, [false, false, false, false, false, true]);
    });
});

describe("a provider process", () => {
    const argv = process.argv;
    let engine: Server;
    let port: number;

    beforeEach(async () => {
        port = await freePort();
        engine = createServer((socket) => socket.destroy());
        await new Promise<void>((resolve) => engine.listen(port, "127.0.0.1", resolve));
        process.argv = ["node", PROVIDER, `127.0.0.1:${port}`];
    });

    const killEngine = (): Promise<void> => new Promise((resolve) => void engine.close(() => resolve()));

    afterEach(async () => {
        process.argv = argv;
        if (engine.listening) await killEngine();
    });

    it("goes on while its engine accepts connections", async () => {
        await requireEngine("draining");
    });

    it("starts no further stage after its engine has exited", async () => {
        await killEngine();
        const lines: string[] = [];
        let started = false;
        const drain = stage("draining", 1, async () => {
            started = true;
        });
        const log = textLog((text) => void lines.push(text));
        await assert.rejects(drain({ inputs, log }), (error: Error) => {
            assert.ok(error instanceof EngineGoneError);
            assert.match(error.message, /^draining: not started, because the Pulumi CLI/);
            return true;
        });
        assert.equal(started, false);
        assert.deepEqual(lines, []);
    });

    it("aborts interruptible waits after its engine has exited", async () => {
        const poll = async (): Promise<{ pendingReason: string }> => {
            if (engine.listening) await killEngine();
            return { pendingReason: "not yet" };
        };
        const wait = { stage: "draining", deadline: Deadline.afterSeconds(60), interval: 1, poll };
        await assert.rejects(waitFor(wait), (error: Error) => {
            assert.ok(error instanceof EngineGoneError);
            assert.match(error.message, /^draining: the wait was cancelled, because the Pulumi CLI/);
            return true;
        });
    });

    it("completes steps that must not be interrupted", async () => {
        await killEngine();
        let looks = 0;
        const poll = async (): Promise<PollResult<string>> => {
            looks += 1;
            return looks < 3 ? { pendingReason: "still a member" } : { done: "left" };
        };
        const wait = { stage: "leaving etcd", deadline: Deadline.afterSeconds(60), interval: 1, poll };
        assert.equal(await waitFor({ ...wait, isUninterruptible: true }), "left");
    });

    it("neither waits for nor takes a lock after its engine has exited", async () => {
        await killEngine();
        const request = {
            clusterId: "c",
            kind: { controlPlane: true },
            owner: "o/p/s/c2",
            timeoutSeconds: 60,
        } as const;
        const kube = (): never => assert.fail("the cluster was asked");
        await assert.rejects(
            withLock({ ...request, kube, log: silentLog }, () => assert.fail("it started")),
            EngineGoneError,
        );
    });

    it("treats only a refused connection as the engine's exit", async () => {
        // There is no way to that address, whoever listens there: as on a machine that has no sockets left.
        process.argv = ["node", PROVIDER, "255.255.255.255:1"];
        await requireEngine("draining");
    });

    it("skips the engine check if it is not a dynamic provider", async () => {
        process.argv = argv;
        await killEngine();
        await requireEngine("draining");
    });
});
