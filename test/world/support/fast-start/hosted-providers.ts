/**
 * Runs the real engine's providers in the test's process, where they reach the simulation without sockets. The process
 * that the engine starts only connects here and relays the output (see relay.ts). For each connection, the SDK's
 * provider server and this package's modules are loaded again, with that process's arguments and environment.
 */
import childProcess from "node:child_process";
import { Console } from "node:console";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { compileFunction } from "node:vm";
import * as grpc from "@grpc/grpc-js";
import type { HostPool } from "../../../../provider/adapters/ssh/pool";
import { SimulatedProcess } from "../../engine/simulated-process";
import { root } from "../root";
import { listenOnLoopback } from "../server-process";
import type { ProviderProcess } from "./relay";

let port: Promise<number> | undefined;

/** Returns the environment variables that redirect an engine's providers to this process. */
export async function hostProviders(): Promise<Record<string, string>> {
    port ??= listen();
    return { PROVIDER_HOST_PORT: String(await port), NODE_OPTIONS: `--require=${join(__dirname, "relay.js")}` };
}

function listen(): Promise<number> {
    const server = createServer({ noDelay: true }, (socket) => {
        // Connection errors are expected, because tests kill the relay process.
        createInterface({ input: socket.on("error", () => undefined) })
            .on("error", () => undefined)
            .once("line", (line) => runProvider(JSON.parse(line) as ProviderProcess, socket));
    });
    return listenOnLoopback(server.unref());
}

function runProvider({ argv, env, cwd }: ProviderProcess, relay: Socket): void {
    // The provider normally detects Ctrl-C by watching its process's servers for the engine's Cancel call. Here several
    // providers share a process, so each gRPC server notifies only its own provider.
    const cancelListeners: (() => void)[] = [];
    class Server extends grpc.Server {
        override addService(
            service: grpc.ServiceDefinition,
            methods: { cancel: grpc.handleUnaryCall<unknown, unknown> },
        ): void {
            const { cancel } = methods;
            methods.cancel = (...args) => {
                for (const listener of cancelListeners) listener();
                cancel(...args);
            };
            super.addService(service, methods);
            relay.once("close", () => this.forceShutdown());
        }
    }
    // Subprocesses must start in the provider's working directory instead of the test's.
    const execFile = (file: string, args: readonly string[], options: object) =>
        promisify(childProcess.execFile)(file, args, { cwd, ...options });
    const provider: SimulatedProcess = new SimulatedProcess({
        process: {
            argv,
            env,
            cwd: () => cwd,
            stdout: relay,
            stderr: relay,
            on: () => undefined,
            exit: () => relay.destroy(),
        },
        console: new Console(relay),
        modules: {
            "@grpc/grpc-js": { ...grpc, Server },
            "../basics/cancellation": { onCancel: (listener: () => void) => cancelListeners.push(listener) > 0 },
            "node:child_process": {
                ...childProcess,
                execFile: Object.assign(childProcess.execFile.bind(undefined), { [promisify.custom]: execFile }),
            },
            "require-from-string": (stub: string) => evaluate(stub, provider),
            "source-map-support/register": {},
        },
    });
    relay.once("close", () => {
        provider.suspend();
        (provider.moduleAt(join(root, "dist/provider/adapters/ssh/pool.js")) as HostPool).closeAll();
    });
    // The first argument is the SDK's provider server, which starts when it is loaded.
    provider.moduleAt(argv[1] ?? "");
}

/** Evaluates the serialised provider from Pulumi's state, so that it loads its modules in the simulated process. */
function evaluate(stub: string, provider: SimulatedProcess): object {
    const exported = {};
    const runModule = compileFunction(stub, ["exports", "require"]);
    runModule.call(undefined, exported, provider.requireFor(__filename));
    return exported;
}
