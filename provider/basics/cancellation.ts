/**
 * Lets the provider notice Ctrl-C. On the first Ctrl-C, the Pulumi engine sends the gRPC call `Cancel` to its
 * providers. A dynamic provider runs behind a gRPC server from Pulumi's SDK, which acknowledges the call but offers no
 * hook for it. So this module finds that server in the current process and watches its requests (observed.md 12).
 */
import type { IncomingHttpHeaders } from "node:http2";
import { Server } from "node:net";

const CANCEL_PATH = "/pulumirpc.ResourceProvider/Cancel";

/** Node.js has no documented way to list the servers of a process. */
type ProcessWithHandles = NodeJS.Process & { readonly _getActiveHandles?: () => readonly unknown[] };

/** Returns false if this process has no gRPC server to watch. */
export function onCancel(listener: () => void): boolean {
    const handles = (process as ProcessWithHandles)._getActiveHandles?.() ?? [];
    // gRPC uses HTTP/2, and an HTTP/2 server receives each request as a "stream" event.
    const servers = handles
        .filter((handle) => handle instanceof Server)
        .filter((server) => server.listenerCount("stream") > 0);
    for (const server of servers)
        server.on("stream", (_: unknown, headers: IncomingHttpHeaders) => {
            if (headers[":path"] === CANCEL_PATH) listener();
        });
    return servers.length > 0;
}
