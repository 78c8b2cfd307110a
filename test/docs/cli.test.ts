import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, describe, it } from "mocha";
import { parse } from "yaml";
import type { HostReport } from "../../provider/inspect/host-report";
import { hostsFromFile } from "../../sdk";
import { HostsFolder } from "../cli/command";
import { newSshKey } from "../world/support/ssh-key";
import { blocksOf, programsOf, readPage } from "./blocks";
import { complaintsAbout } from "./compiler";

const PAGE = "docs/cli.md";
const FILES_PAGE = "docs/cli.md#hosts-files";

/** The compiler asks for each field. */
const FIELDS: Readonly<Record<keyof HostReport, true>> = {
    ...{
        name: true,
        host: true,
        role: true,
        state: true,
        error: true,
        clusterUnavailable: true,
        service: true,
        nodeName: true,
        owner: true,
    },
    ...{
        k0sVersion: true,
        machineId: true,
        memberId: true,
        scenario: true,
        verdict: true,
        drift: true,
        warnings: true,
    },
    ...{ create: true, update: true, delete: true },
};

describe(PAGE, function () {
    this.timeout("2m");
    const folder = new HostsFolder();
    after(() => folder.remove());

    it("has a program that the compiler accepts, and a file that it reads", () => {
        const [program = "", ...others] = programsOf(FILES_PAGE);
        assert.deepEqual(others, []);
        assert.deepEqual(complaintsAbout(new Map([["hosts-file.ts", program]])), []);

        const [file = ""] = blocksOf(FILES_PAGE, /^yaml$/);
        const key = newSshKey();
        writeFileSync(folder.file("id"), key);
        writeFileSync(folder.file("hosts.yaml"), file.replace("~/.ssh/id_ed25519", "id"));
        const { controllers, workers } = hostsFromFile(folder.file("hosts.yaml"));
        assert.deepEqual(
            [...controllers, ...workers].map(({ name, host }) => [name, host]),
            [
                ["10.0.1.11", "10.0.1.11"],
                ["second", "10.0.1.12"],
                ["10.0.1.21", "10.0.1.21"],
            ],
        );
        assert.deepEqual(workers[0]?.connection, { user: "root", privateKey: key });
        assert.deepEqual(workers[0].labels, (parse(file) as { workers: { labels: object }[] }).workers[0]?.labels);
    });

    it("describes each field of a host in the answer as JSON", () => {
        const section = readPage(`${PAGE}#--json`);
        const known = Object.keys(FIELDS).filter((name) => !section.includes(`\`${name}\``));
        assert.deepEqual(known, []);
    });
});
