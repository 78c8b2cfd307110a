import assert from "node:assert/strict";
import Ajv from "ajv";
import { describe, it } from "mocha";
import { hostsSchema } from "../../provider/hosts-file";
import { assertInputs, k0sctl, read, SSH } from "./files";

describe("OpenSSH settings in a hosts file", () => {
    it("get the tunnel from the option, also behind a bastion, which itself gets none", () => {
        const text = JSON.stringify({ controllers: ["c1", { host: "c2", connection: { proxy: { host: "b" } } }] });
        assert.deepEqual(
            read(text, { tunnel: "command" }).nodes.map(({ args }) => args["connection"]),
            [{ tunnel: "command" }, { proxy: { host: "b" }, tunnel: "command" }],
        );
    });

    it("are mapped from k0sctl's openSSH", () => {
        const settings = "configPath: config, keyPath: ~/id, options: { Port: 2222, StrictHostKeyChecking: true }";
        const openSsh = {
            configFile: "/here/config",
            identityFile: "~/id",
            options: { Port: "2222", StrictHostKeyChecking: "yes" },
        };
        assertInputs(read(k0sctl(`role: controller, openSSH: { address: c1, ${settings} }`)), {
            host: "c1",
            connection: { openSsh },
        });
        assertInputs(read(k0sctl("role: controller, openSSH: { address: c1 }")), { connection: { openSsh: true } });
    });

    it("are accepted in our own format and by its schema", () => {
        const file = { connection: { openSsh: { configFile: "config" } }, controllers: ["c1"] };
        const connection = { openSsh: { configFile: "/here/config" } };
        assertInputs(read(JSON.stringify(file)), {
            connection,
            cluster: { controllers: ["c1"], connection },
        });
        assert.equal(new Ajv().validate(hostsSchema(), file), true);
    });

    it("select the local ssh in the file, or by the caller unless a host specifies its client", () => {
        const own = (client: boolean) => ({ connection: { openSsh: { client } }, controllers: ["c1"] });
        assertInputs(read(JSON.stringify(own(true))), { connection: own(true).connection });
        assert.equal(new Ajv().validate(hostsSchema(), own(true)), true);
        const options = { openSsh: { client: true } };
        assertInputs(read(JSON.stringify(own(false)), options), { connection: own(false).connection });
        assertInputs(read(k0sctl("role: controller, openSSH: { address: c1, keyPath: ~/id }"), options), {
            connection: { openSsh: { client: true, identityFile: "~/id" } },
        });
    });

    it("can be enabled by the caller for hosts without a bastion, which keeps the key out of the inputs", () => {
        const text = `hosts: [{ role: controller, ${SSH} }, { role: worker, ssh: { address: w1, bastion: { address: b } } }]`;
        assert.deepEqual(
            read(text, { openSsh: true }).nodes.map(({ args }) => args["connection"]),
            [{ openSsh: { identityFile: "/here/id" } }, { proxy: { host: "b" } }],
        );
    });
});
