import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { describe, it } from "mocha";
import type { RootShell } from "../../../provider/adapters/host/root-shell";
import { buildScriptBody } from "../../../provider/adapters/host/scripts";
import { UnboundSshHost } from "../../../provider/adapters/host/ssh-host";
import type { SshEndpoint } from "../../../provider/adapters/ssh/endpoint";
import { Deadline } from "../../../provider/basics/deadline";

(existsSync("/proc/net/tcp") ? describe : describe.skip)("listing a host's listening sockets", () => {
    const run: RootShell["run"] = async (name, values) => {
        const env = { ...process.env, ...values };
        return {
            exitCode: 0,
            stdout: execFileSync("/bin/sh", ["-eu"], { input: buildScriptBody(name), env }),
            stderr: "",
        };
    };
    const host = new UnboundSshHost("10.0.0.1", undefined as unknown as SshEndpoint, { run } as unknown as RootShell);
    const inodesOn = async (port: number) =>
        (await host.listeners(Deadline.afterSeconds(30))).filter((one) => one.port === port).map(({ inode }) => inode);

    it("tells a socket from its predecessor on the same port, and omits connections", async () => {
        const server = createServer((socket) => socket.on("error", () => undefined));
        await once(server.listen(0, "127.0.0.1"), "listening");
        const { port } = server.address() as AddressInfo;
        const client = connect(port, "127.0.0.1");
        try {
            await once(client, "connect");
            const first = await inodesOn(port);
            server.close();
            const between = await inodesOn(port);
            await once(server.listen(port, "127.0.0.1"), "listening");
            const second = await inodesOn(port);
            assert.deepEqual([first.length, between.length, second.length], [1, 0, 1]);
            assert.notDeepEqual(first, second);
        } finally {
            client.destroy();
            server.close();
        }
    });
});
