/** `pulumi-mke/provider`: the provider, with its log connected to the engine. */
import "./node-version";
import * as provider from "../provider";
import { sendDiagnosticsTo } from "../provider/basics/diagnostics";
import { engineAddress } from "../provider/basics/engine";
import { EngineLog } from "./engine-log";

export { manifest, type NodeProvider } from "../provider";

const address = engineAddress(process.argv);
const log = address && new EngineLog(`${address.host}:${address.port}`, process.argv[1] ?? "");
sendDiagnosticsTo(log?.send);

/** Flushes the log before each method returns, because the engine may end the run immediately afterwards. */
function withLogFlush(methods: provider.NodeProvider): provider.NodeProvider {
    if (log === undefined) return methods;
    const flush = (): Promise<void> => log.flush();
    return {
        check: (...args) => methods.check(...args).finally(flush),
        diff: (...args) => methods.diff(...args).finally(flush),
        create: (...args) => methods.create(...args).finally(flush),
        read: (...args) => methods.read(...args).finally(flush),
        update: (...args) => methods.update(...args).finally(flush),
        delete: (...args) => methods.delete(...args).finally(flush),
    };
}

export const controller: provider.NodeProvider = withLogFlush(provider.controller);
export const worker: provider.NodeProvider = withLogFlush(provider.worker);
export const bootstrap: provider.NodeProvider = withLogFlush(provider.bootstrap);
export const joinToken: provider.NodeProvider = withLogFlush(provider.joinToken);
