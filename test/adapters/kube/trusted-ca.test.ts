import assert from "node:assert/strict";
import { connect, createServer } from "node:tls";
import type { AddressInfo } from "node:net";
import { once } from "node:events";
import { before, describe, it } from "mocha";
import { getSecureContext, extractTrustedChain } from "../../../provider/adapters/kube/tls-context";
import { TestCa } from "../../world/support/pki";

describe("the CA that a controller's API server is held to", () => {
    let ours: TestCa;
    let other: TestCa;
    before(async () => {
        ours = await TestCa.create();
        other = await TestCa.create();
    });

    it("is the file as it is, where it has one certificate", () => {
        assert.equal(extractTrustedChain(ours.cert), ours.cert);
    });

    it("comes with those above it that issued it", async () => {
        const below = await TestCa.create("below", ours);
        const kept = extractTrustedChain([below.cert, other.cert, ours.cert].join("\n"));
        assert.deepEqual(kept.match(/^[^-\s]+$/gm), `${below.cert}\n${ours.cert}`.match(/^[^-\s]+$/gm));
    });

    it("does not come with another one, which no pin was compared with", async () => {
        const admin = await ours.issue("CN=admin");
        const bundle = `${ours.cert}\n${other.cert}`;
        const trusts = async (authority: TestCa): Promise<boolean> => {
            const leaf = await authority.issue("CN=kubernetes", ["127.0.0.1"]);
            const server = createServer(leaf, (socket) => socket.end()).listen(0, "127.0.0.1");
            server.on("tlsClientError", () => undefined);
            await once(server, "listening");
            const { port } = server.address() as AddressInfo;
            const secureContext = getSecureContext({ ca: bundle, ...admin });
            const socket = connect({ host: "127.0.0.1", port, secureContext });
            try {
                await once(socket, "secureConnect");
                return true;
            } catch {
                return false;
            } finally {
                socket.destroy();
                server.close();
            }
        };
        assert.equal(await trusts(ours), true);
        assert.equal(await trusts(other), false);
    });
});
