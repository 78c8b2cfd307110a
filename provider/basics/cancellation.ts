/**
 * On the first Ctrl-C the engine sends `Cancel` to its providers. Pulumi's host for dynamic providers acknowledges that
 * call and offers no hook for it, so this module watches the requests that arrive at the host's gRPC server
 * (observed.md 12).
 */
import type { IncomingHttpHeaders } from "node:http2";
import { Server } from "node:net";

const CANCEL_PATH = "/pulumirpc.ResourceProvider/Cancel";

/** Node.js has no documented way to list the servers of a process. */
type ProcessWithHandles = NodeJS.Process & { readonly _getActiveHandles?: () => readonly unknown[] };

/** Returns false if this process has no gRPC server to watch. */
export function onCancel(listener: () => void): boolean {
    const handles = (process as ProcessWithHandles)._getActiveHandles?.() ?? [];
    const servers = handles
        .filter((handle) => handle instanceof Server)
        .filter((server) => server.listenerCount("stream") > 0);
    for (const server of servers)
        server.on("stream", (_: unknown, headers: IncomingHttpHeaders) => {
            if (headers[":path"] === CANCEL_PATH) listener();
        });
    return servers.length > 0;
}
