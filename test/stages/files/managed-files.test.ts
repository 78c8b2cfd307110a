import assert from "node:assert/strict";
import { describe, it } from "mocha";
import type { HostMarker } from "../../../provider/model/host";
import { desiredSha256 } from "../../../provider/model/options/files";
import type { HostFile } from "../../../provider/model/inputs";
import { checkFiles, removeObsoleteFiles, writeManagedFiles } from "../../../provider/stages/files/managed-files";
import { blankHost, marker } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { FILE_STAMP } from "../../world/support/fake-host";
import {
    buildOperation,
    type OperationFixture,
    type OperationFixtureOptions,
} from "../../world/support/fake-operation";

const PATH = "/srv/app/key";
const file = (content: string, more: Partial<HostFile> = {}): HostFile => ({
    ...{ content, mode: "0600", owner: "root", group: "root" },
    ...more,
});
const sum = (content: string): string => desiredSha256(file(content)) ?? "";

const worker = (files: Record<string, HostFile>, options: OperationFixtureOptions = {}): OperationFixture =>
    buildOperation({ name: "w1", inputs: { files }, ...options });

/** A host where we have written these. */
const onHostWith = (noted: Record<string, string>, found: Record<string, string>) => {
    const put = { files: Object.keys(noted), directories: ["/srv", "/srv/app"], selinux: [], units: [] };
    const access = { mode: 0o600, owner: ["root", "0"], group: ["root", "0"] };
    const files = Object.fromEntries(Object.entries(found).map(([path, one]) => [path, { sum: one, ...access }]));
    return { hostFacts: blankHost("w1", { marker: marker("w1", "worker", { files: noted, put }), files }) };
};

describe("the program's files", () => {
    it("are noted in the marker before they are written, and with size and time after it", async () => {
        const notes: Pick<HostMarker, "files" | "put">[] = [];
        const { operation, calls, lines } = worker(
            { [PATH]: file("k3y", { mode: "0640" }) },
            {
                target: {
                    writeMarker: async ({ files, put }) => void notes.push({ files: files ?? {}, ...(put && { put }) }),
                },
            },
        );
        await writeManagedFiles(operation);
        const put = { files: [PATH], directories: ["/srv", "/srv/app"], selinux: [], units: [] };
        assert.deepEqual(notes, [
            { files: { [PATH]: `${sum("k3y")} 0 0` }, put },
            { files: { [PATH]: `${sum("k3y")} ${FILE_STAMP}` }, put },
        ]);
        assert.deepEqual(
            callsStartingWith(calls, "w1 ").filter((call) => / (writeMarker|putFile|material make)/.test(call)),
            [
                "w1 writeMarker worker settled",
                "w1 material makeDirectories /srv 755 /srv/app 755",
                `w1 putFile ${PATH} 640 root:root new`,
                "w1 writeMarker worker settled",
            ],
        );
        assert.doesNotMatch(lines.join("\n"), /k3y/);
    });

    it("are not reread if their size and modification time are unchanged", async () => {
        const { operation, calls } = worker(
            { [PATH]: file("a", { mode: "0644" }) },
            onHostWith({ [PATH]: `${sum("a")} 1 5` }, { [PATH]: sum("a") }),
        );
        await writeManagedFiles(operation);
        assert.deepEqual(callsStartingWith(calls, "w1 material statFiles"), ["w1 material statFiles"]);
        assert.deepEqual(callsStartingWith(calls, "w1 putFile"), []);
        assert.deepEqual(callsStartingWith(calls, "w1 material setOwnerAndMode"), [
            `w1 material setOwnerAndMode ${PATH} 644 root:root`,
        ]);
    });

    it("are reported before any write if their source is missing", async () => {
        const { content: _, ...lost } = file("", { source: "/nowhere/key" });
        const { operation, calls } = worker({ [PATH]: lost });
        await assert.rejects(checkFiles(operation), {
            name: "LocalFileError",
            message: `reading \`files\`: /nowhere/key, for ${PATH}, cannot be read`,
        });
        assert.deepEqual(callsStartingWith(calls, "w1 write"), []);
    });

    it("are refused before any change if they would overwrite an unmanaged file", async () => {
        const { operation, calls, files } = worker({ [PATH]: file("ours"), "/opt/same": file("same") });
        files.set(PATH, "theirs");
        files.set("/opt/same", "same");
        await assert.rejects(checkFiles(operation), {
            message:
                /^checking files on \S+: `files` would overwrite files that pulumi-mke did not create\s+\/srv\/app\/key\n[^]*Nothing was changed/,
        });
        assert.deepEqual(callsStartingWith(calls, "w1 write"), []);
    });

    it("overwrite managed files that were modified externally", async () => {
        const { operation, files } = worker(
            { [PATH]: file("new") },
            onHostWith({ [PATH]: `${sum("old")} 3 5` }, { [PATH]: "changed" }),
        );
        files.set(PATH, "by hand");
        await writeManagedFiles(operation);
        assert.equal(files.get(PATH), "new");
    });

    it("belong to root until k0s has made their owner", async () => {
        const wanted = { [PATH]: file("a", { owner: "kube-apiserver", group: "kube-apiserver" }) };
        const joining = buildOperation({ inputs: { files: wanted } });
        await writeManagedFiles(joining.operation);
        assert.deepEqual(callsStartingWith(joining.calls, "c3 putFile"), [`c3 putFile ${PATH} 600 root:root new`]);
        await assert.rejects(writeManagedFiles(worker(wanted).operation), /the host has no user kube-apiserver/);
    });

    it("are deleted, with the directories created for them, once the program drops them", async () => {
        const { operation, calls, files } = worker({}, onHostWith({ [PATH]: `${sum("a")} 1 5` }, { [PATH]: sum("a") }));
        files.set(PATH, "a");
        // That one was there before us.
        await removeObsoleteFiles(operation, { "/opt/theirs": file("b") });
        assert.deepEqual(callsStartingWith(calls, "w1 material remove"), [`w1 material remove ${PATH} /srv/app /srv`]);
        assert.deepEqual([operation.progress.marker.files, operation.progress.marker.put?.files], [{}, []]);
    });
});
