import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { Deadline } from "../../../provider/basics/deadline";
import {
    writeInitialEnvironment,
    removeEnvironment,
    writeEnvironment,
} from "../../../provider/stages/service/environment";
import { blankHost } from "../../decide/build";
import { callsStartingWith } from "../../world/support/fake-calls";
import { buildOperation, type OperationFixtureOptions } from "../../world/support/fake-operation";

const FILE = "/etc/pulumi-mke/k0s.env";
const DROP_IN = "/etc/systemd/system/k0sworker.service.d/pulumi-mke.conf";
const SETTINGS = "/etc/conf.d/k0sworker";
const environment = { HTTP_PROXY: "http://user:secret@proxy" };

const worker = (options: OperationFixtureOptions = {}) =>
    buildOperation({ name: "w1", inputs: { environment }, ...options });
const onOpenRc = { hostFacts: blankHost("w1", { init: "openrc" }) };

describe("the environment of a service", () => {
    it("is recorded in the marker first, readable only by root, and logged without values", async () => {
        const puts: unknown[] = [];
        const { operation, calls, lines, files } = worker({
            target: { writeMarker: async ({ put }) => void puts.push(put) },
        });
        await writeInitialEnvironment(operation);
        assert.deepEqual(callsStartingWith(calls, "w1 write"), [
            "w1 writeMarker worker settled",
            `w1 writeFile ${FILE} 600`,
            `w1 writeFile ${DROP_IN} 600`,
        ]);
        const directories = [DROP_IN.slice(0, DROP_IN.lastIndexOf("/"))];
        assert.deepEqual(puts, [{ files: [FILE, DROP_IN], directories, selinux: [], units: [] }]);
        assert.equal(files.get(FILE), `HTTP_PROXY="${environment.HTTP_PROXY}"\n`);
        assert.match(lines.join("\n"), /writing the environment … HTTP_PROXY after/);
        assert.doesNotMatch(lines.join("\n"), /secret/);
    });

    it("is not written if it is empty or already up to date", async () => {
        const without = worker({ inputs: {} });
        await writeInitialEnvironment(without.operation);
        assert.deepEqual([without.calls, without.lines], [[], []]);
        const again = worker();
        await writeEnvironment(again.operation);
        again.calls.length = 0;
        await writeEnvironment(again.operation);
        assert.deepEqual(callsStartingWith(again.calls, "w1 write"), []);
    });

    it("is removed with the node, keeping the other lines of a shared file", async () => {
        const theirs = "export NO_PROXY=10.0.0.0/8\n";
        const { operation, files } = worker(onOpenRc);
        files.set(SETTINGS, theirs);
        await writeEnvironment(operation);
        assert.ok(files.has(FILE) && files.get(SETTINGS) !== theirs);
        await removeEnvironment(operation, Deadline.afterSeconds(60));
        assert.deepEqual([...files], [[SETTINGS, theirs]]);
    });

    it("is refused where nothing would read it", async () => {
        const { operation, files } = worker({ hostFacts: blankHost("w1", { init: "other" }) });
        await assert.rejects(writeEnvironment(operation), /neither systemd nor OpenRC runs on the host/);
        assert.equal(files.size, 0);
    });
});
