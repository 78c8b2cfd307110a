import { createServer, type Server } from "node:net";
import { afterEach, beforeEach, describe, it } from "mocha";
import { DynamicProvider } from "../world/support/dynamic-provider";
import { MINIMAL_INPUTS } from "../world/support/node-builders";
import { freePort } from "../world/support/server-process";
import { stubText } from "../world/support/stub-text";

describe("a provider process that has nothing to do", () => {
    let engine: Server;
    let provider: DynamicProvider;

    beforeEach(async () => {
        engine = createServer((socket) => socket.destroy());
        const port = await freePort();
        await new Promise<void>((resolve) => engine.listen(port, "127.0.0.1", resolve));
        provider = await DynamicProvider.start(undefined, `127.0.0.1:${port}`);
    });

    afterEach(() => provider.stop());

    it("ends by itself when its engine has gone", async () => {
        const __provider = await stubText("controller");
        await provider.check({}, { ...MINIMAL_INPUTS, __provider });
        await new Promise<void>((resolve) => void engine.close(() => resolve()));
        await provider.exited();
    });
});
