import assert from "node:assert/strict";
import { promisify } from "node:util";
import { type handleUnaryCall, Server, ServerCredentials } from "@grpc/grpc-js";
import { EngineService } from "@pulumi/pulumi/proto/engine_grpc_pb";
import { describe, it } from "mocha";
import { EngineLog } from "../../sdk/engine-log";

const SDK_SCRIPT = require.resolve("@pulumi/pulumi/cmd/dynamic-provider");

/** Sends a warning to a stand-in for the engine, and returns the `authorization` values of the call. */
async function authorizationWith(token: string): Promise<unknown> {
    const server = new Server();
    let received: unknown;
    const log: handleUnaryCall<unknown, unknown> = ({ metadata }, respond) => {
        received = metadata.get("authorization");
        respond(null, {});
    };
    server.addService({ log: { ...EngineService.log, responseSerialize: () => Buffer.alloc(0) } }, { log });
    const port = await promisify(server.bindAsync.bind(server))("127.0.0.1:0", ServerCredentials.createInsecure());
    const previous = process.env["PULUMI_RPC_TOKEN"];
    process.env["PULUMI_RPC_TOKEN"] = token;
    try {
        const client = new EngineLog(`127.0.0.1:${port}`, SDK_SCRIPT);
        client.send({ urn: "urn", severity: "warning", message: "text" }, () => assert.fail("the call has failed"));
        await client.flush();
        return received;
    } finally {
        if (previous === undefined) delete process.env["PULUMI_RPC_TOKEN"];
        else process.env["PULUMI_RPC_TOKEN"] = previous;
        server.forceShutdown();
    }
}

describe("the client of the engine's log", () => {
    it("sends the run's token, whatever the version of the Pulumi SDK", async () => {
        assert.deepEqual(await authorizationWith("made-up"), ["Bearer made-up"]);
    });

    it("sends no authorization if the CLI has set no token", async () => {
        assert.deepEqual(await authorizationWith(""), []);
    });
});
