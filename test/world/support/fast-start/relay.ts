/**
 * Preloaded into the provider process that the engine starts. Instead of running the provider, the process asks the
 * test's process at PROVIDER_HOST_PORT to run the provider (see hosted-providers.ts), and relays the output.
 */
import Module from "node:module";
import { connect } from "node:net";

export interface ProviderProcess {
    readonly argv: readonly string[];
    readonly env: NodeJS.ProcessEnv;
    readonly cwd: string;
}

if (process.argv[1]?.includes("cmd/dynamic-provider")) {
    Module.runMain = () => {
        const details: ProviderProcess = { argv: process.argv, env: process.env, cwd: process.cwd() };
        const socket = connect(Number(process.env["PROVIDER_HOST_PORT"]), "127.0.0.1");
        socket.write(`${JSON.stringify(details)}\n`);
        socket.pipe(process.stdout);
    };
}
