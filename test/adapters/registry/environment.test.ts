import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { promisify } from "node:util";
import { after, before, describe, it } from "mocha";
import { artifact } from "../../world/support/registry-content";
import { fakeRegistry, REPOSITORY, type TestRegistry } from "../../world/support/registry-server";
import { root } from "../../world/support/root";
import { listenOnLoopback, temporaryFolder } from "../../world/support/server-process";

/** Node.js reads its trust store and its proxy settings once, so each request gets a process. */
const READ_MANIFEST = `
    const { Registry } = require("./dist/provider/adapters/registry/client");
    const { Deadline } = require("./dist/provider/basics/deadline");
    const [name, ca] = JSON.parse(process.argv[1]);
    new Registry(name, { ca: ca ?? undefined }, "staging k0s")
        .manifest("${REPOSITORY}", "v1", Deadline.after(60_000))
        .then(() => console.log("read"), (error) => console.log(error.message));
`;

describe("the registry client", () => {
    const folder = temporaryFolder("trust");
    const tunnels: unknown[] = [];
    const proxy = createServer().on("connect", ({ url }, client) => {
        tunnels.push(url);
        client.write("HTTP/1.1 200 OK\r\n\r\n");
        pipeline(client, connect(Number(registry.name.split(":")[1]), "127.0.0.1"), client, () => undefined);
    });
    let registry: TestRegistry;

    before(async () => {
        registry = await fakeRegistry("none");
        await registry.push("v1", artifact({ content: Buffer.from("k0s") }));
    });
    after(async () => {
        folder.remove();
        proxy.close();
        await registry.close();
    });

    async function read(env: NodeJS.ProcessEnv, ca?: string): Promise<string> {
        const args = ["-e", READ_MANIFEST, JSON.stringify([registry.name, ca])];
        return (await promisify(execFile)(process.execPath, args, { cwd: root, env })).stdout.trim();
    }

    it("trusts a CA of the system's trust store", async () => {
        const store = join(folder.path, "ca-certificates.crt");
        writeFileSync(store, registry.ca);
        assert.equal(await read({ SSL_CERT_FILE: store }), "read");
        assert.match(await read({}), /registry\.caCertificate/);
    });

    it("uses the proxy that Node.js is told to use, except for the hosts in NO_PROXY", async () => {
        const env = { NODE_USE_ENV_PROXY: "1", HTTPS_PROXY: `http://127.0.0.1:${await listenOnLoopback(proxy)}` };
        assert.equal(await read({ ...env, NO_PROXY: "127.0.0.1,localhost" }, registry.ca), "read");
        assert.deepEqual(tunnels, []);
        assert.equal(await read(env, registry.ca), "read");
        assert.deepEqual(tunnels, [registry.name]);
        assert.match(await read(env), /registry\.caCertificate/);
    });
});
