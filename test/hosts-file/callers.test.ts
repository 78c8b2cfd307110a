import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { Readable } from "node:stream";
import { mock } from "node:test";
import { after, afterEach, beforeEach, describe, it } from "mocha";
import { loadNodes } from "../../cli/load-nodes";
import { hostsFromFile, type HostsFromFileOptions } from "../../sdk";
import { sdk } from "../../sdk/program-sdk";
import { HostsFolder } from "../cli/command";
import { k0sctl } from "./files";

const FILE = k0sctl(
    "role: controller, openSSH: { address: c1 }",
    `role: worker, openSSH: { address: w1 }, installFlags: ['--kubelet-extra-args="--cloud-provider=external"']`,
    "role: worker, openSSH: { address: w2 }, reset: true",
);

describe("the callers of the hosts file reader", () => {
    const folder = new HostsFolder();
    const path = folder.file("k0sctl.yaml");
    let logged: string[];
    const log = (text: string): number => logged.push(text);
    beforeEach(() => {
        logged = [];
        writeFileSync(path, FILE);
        mock.method(sdk.log, "warn", log);
    });
    afterEach(() => mock.restoreAll());
    after(() => folder.remove());

    it("hostsFromFile reads quoted flags and reset: true without any option", () => {
        const workers = hostsFromFile(path).workers.map(({ name, installFlags }) => [name, installFlags]);
        assert.deepEqual(workers, [["w1", ["--kubelet-extra-args=--cloud-provider=external"]]]);
        assert.match(logged.join(), /reset: true is left out/);
    });

    it("hostsFromFile gives the same nodes to a JavaScript program that still passes strict", () => {
        assert.deepEqual(hostsFromFile(path, { strict: true } as HostsFromFileOptions), hostsFromFile(path));
    });

    it("inspect and restore get the same nodes, and print the warnings", async () => {
        const terminal = { stdin: Readable.from([]), stdout: { write: log }, stderr: { write: log } };
        const hosts = (await loadNodes(path, terminal, {})).map(({ inputs }) => inputs.host);
        assert.deepEqual(hosts, ["c1", "w1"]);
        assert.match(logged.join(), /reset: true is left out/);
    });
});
