import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "mocha";
import type { Host } from "../../../provider/adapters/host";
import { createHostPool } from "../../../provider/adapters/ssh/pool";
import { parseProxySettings } from "../../../provider/model/options/proxy";
import { skipWithout } from "../../world/support/prerequisites";
import { SSHD_PREREQUISITES, TestSshd } from "../../world/support/sshd";
import { ANY_MACHINE, HOST, soon } from "./over-sshd";

const CONTENT = "the binary";
const PASSWORD = "proxy-s3cret";
const serve: RequestListener = (_, response) => response.end(CONTENT);
const status =
    (code: number): RequestListener =>
    (_, response) =>
        response.writeHead(code).end();
const truncate: RequestListener = ({ socket }) => socket.end("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\nthe");

function commandLines(): string {
    const read = (pid: string): string => {
        try {
            return readFileSync(`/proc/${pid}/cmdline`, "utf8");
        } catch {
            return "";
        }
    };
    return readdirSync("/proc").map(read).join("\n");
}

describe("the proxy in a node's environment", () => {
    it("prefers upper-case variables, as k0s does", () => {
        const environment = { HTTPS_PROXY: "a", https_proxy: "b", HTTP_PROXY: "", http_proxy: "c", no_proxy: "d" };
        assert.deepEqual(parseProxySettings(environment), { https: "a", http: "c", noProxy: "d" });
        assert.equal(parseProxySettings({ NO_PROXY: "d" }), undefined);
    });
});

for (const tool of ["curl", "wget"] as const) {
    describe(`a download with ${tool}`, () => {
        const hosts = createHostPool();
        const servers: Server[] = [];
        let host: Host;
        let file: string;
        let stop = (): void => undefined;

        before(async function () {
            skipWithout(this, ...SSHD_PREREQUISITES, tool);
            const directory = mkdtempSync(join(tmpdir(), "mke-download-"));
            const bin = join(directory, "bin");
            file = join(directory, "k0s");
            mkdirSync(bin);
            // The pauses between attempts are skipped. The script's shell finds no curl if the test is about wget.
            const sleep = execFileSync("sh", ["-c", "command -v sleep"], { encoding: "utf8" }).trim();
            writeFileSync(
                join(bin, "sleep"),
                `#!/bin/sh\ncase $1 in 1 | 2 | 4 | 8) ;; *) exec ${sleep} "$@" ;; esac\n`,
                { mode: 0o755 },
            );
            const hide = tool === "wget" ? "s/^if have curl; then/if false; then/" : "";
            writeFileSync(
                join(bin, "login"),
                `#!/bin/sh\nPATH=${bin}:$PATH\nsed -u '${hide}' | sh -c "$SSH_ORIGINAL_COMMAND"\n`,
                { mode: 0o755 },
            );
            const sshd = await TestSshd.start({ config: [`ForceCommand ${bin}/login`] });
            stop = () => {
                hosts.closeAll();
                sshd.stop();
                rmSync(directory, { recursive: true, force: true });
            };
            host = hosts.openHost(HOST, sshd.connection()).bindToMachine(ANY_MACHINE);
        });
        afterEach(() => servers.splice(0).forEach((server) => server.close()));
        after(() => stop());

        /** Responds with each listener in turn, and then with the last one. */
        async function listen(
            ...listeners: readonly RequestListener[]
        ): Promise<{ address: string; agents: string[] }> {
            const agents: string[] = [];
            const server = createServer((request, response) => {
                const count = agents.push(request.headers["user-agent"] ?? "");
                listeners[Math.min(count, listeners.length) - 1]?.(request, response);
            });
            servers.push(server);
            await once(server.listen(0, HOST), "listening");
            return { address: `${HOST}:${(server.address() as AddressInfo).port}`, agents };
        }

        async function download(address: string, environment: Record<string, string> = {}): Promise<string> {
            rmSync(file, { force: true });
            await host.downloadExecutable(
                `http://${address}/k0s`,
                file,
                undefined,
                soon(),
                parseProxySettings(environment),
            );
            return readFileSync(file, "utf8");
        }

        it("survives server errors and a truncated response", async () => {
            const { address, agents } = await listen(status(503), truncate, status(429), serve);
            assert.equal(await download(address), CONTENT);
            assert.match(agents.join(), new RegExp(`^${tool}`, "i"));
        });

        it("gives up after five attempts, and after one if the file does not exist", async () => {
            for (const [code, attempts] of [
                [503, 5],
                [404, 1],
            ] as const) {
                const { address, agents } = await listen(status(code));
                await assert.rejects(download(address), { name: "CommandError", message: new RegExp(`\\b${code}\\b`) });
                assert.equal(agents.length, attempts);
            }
        });

        it("uses the proxy without showing its password in a process list", async () => {
            const origin = await listen(serve);
            let seen = { authorization: "", processes: "" };
            const proxy = await listen(({ headers }, response) => {
                seen = { authorization: headers["proxy-authorization"] ?? "", processes: commandLines() };
                response.end("from the proxy");
            });
            const HTTP_PROXY = `http://user:${PASSWORD}@${proxy.address}`;
            assert.equal(await download(origin.address, { HTTP_PROXY }), "from the proxy");
            assert.equal(seen.authorization, `Basic ${btoa(`user:${PASSWORD}`)}`);
            assert.ok(seen.processes.includes(tool) && !seen.processes.includes(PASSWORD));
            assert.equal(await download(origin.address, { HTTP_PROXY, NO_PROXY: HOST }), CONTENT);
        });

        it("connects directly to a server that the proxy does not serve", async () => {
            const [origin, proxy] = [await listen(serve), await listen(status(403))];
            assert.equal(await download(origin.address, { HTTP_PROXY: `http://${proxy.address}` }), CONTENT);
            assert.equal(proxy.agents.length, 1);
        });

        it("keeps the password of a malformed proxy URL out of the error", async () => {
            const { address } = await listen(status(404));
            const HTTP_PROXY = `http://user:${PASSWORD}@${HOST}:port`;
            await assert.rejects(download(address, { HTTP_PROXY }), ({ message }: Error) => {
                assert.match(message, /through the proxy.*404/s);
                assert.ok(!message.includes(PASSWORD), message);
                return true;
            });
        });
    });
}
