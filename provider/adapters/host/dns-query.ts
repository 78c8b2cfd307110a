import { isIPv6 } from "node:net";
import { RECURSION_DESIRED, streamDecode, streamEncode } from "dns-packet";
import { type Deadline, timerDelay } from "../../basics/deadline";
import type { HostView } from ".";

export const DNS_PORT = 53;
/** Over TCP, each message starts with its length in two bytes. */
const PREFIX_BYTES = 2;

/**
 * Asks `server` for the addresses of `name` in the server's own IP family, from the host. Uses TCP, because SSH forwards
 * no UDP. Returns none if the response has none or does not arrive in time. Throws if the connection cannot be opened.
 */
export async function queryDns(host: HostView, server: string, name: string, deadline: Deadline): Promise<string[]> {
    const type = isIPv6(server) ? "AAAA" : "A";
    const stream = await host.connect(server, DNS_PORT, deadline);
    const { promise: response, resolve, reject } = Promise.withResolvers<Buffer>();
    let received = Buffer.alloc(0);
    const timer = setTimeout(reject, timerDelay(deadline));
    stream
        .on("error", reject)
        .on("close", reject)
        .on("data", (chunk: Buffer) => {
            received = Buffer.concat([received, chunk]);
            if (received.length >= PREFIX_BYTES && received.length >= PREFIX_BYTES + received.readUInt16BE())
                resolve(received);
        });
    try {
        stream.write(streamEncode({ type: "query", id: 1, flags: RECURSION_DESIRED, questions: [{ type, name }] }));
        const { answers = [] } = streamDecode(await response);
        return answers.flatMap((answer) => (answer.type === "A" || answer.type === "AAAA" ? answer.data : []));
    } catch {
        return [];
    } finally {
        clearTimeout(timer);
        stream.destroy();
    }
}
