/**
 * The command that carries one TCP connection over its standard input and output (`connection.tunnel: "command"`).
 *
 * It prints `<marker> dialing`, then the shell's errors, if any, and then `<marker> open` or `<marker> failed`. After
 * `open`, both streams carry only the connection's data. Bash cannot shut down one direction of a socket, so the end of
 * either direction ends the connection.
 */
import type { HostPort } from "../k0s/api-address";

/** Also the shell's `$0`, by which an administrator can recognise the command in a process list or an audit log. */
export const RELAY_NAME = "pulumi-mke-tunnel";

/**
 * sshd does not signal a command whose channel has closed, so a background job always watches standard input: first
 * `read`, because a connection attempt can hang for minutes, and then `cat`. The client sends nothing before `open`.
 * Like the lines of host/command-line.ts, this is parsed alike by sh, bash, csh and fish inside single quotes.
 */
const SCRIPT = [
    "exec 4<&0",
    "{ read -r <&4; kill $$; } >/dev/null 2>&1 & echo $1 dialing",
    "{ exec 3<>/dev/tcp/$2/$3; } 2>&1",
    "status=$?",
    "{ kill -9 %1; wait; } 2>/dev/null",
    "test $status = 0 || { echo $1 failed; exit 1; }",
    "echo $1 open",
    "{ cat <&4 >&3; kill $$; } >/dev/null 2>&1 & exec cat <&3",
].join("; ");

/** An IP address, with or without a zone, or a host name. */
const ADDRESS = /^[\w:][\w.:%-]*$/;

export function isRelayAddress(address: string): boolean {
    return ADDRESS.test(address);
}

/**
 * `marker`: alphanumeric and unique per command, so that a login banner cannot be mistaken for the command's output.
 * The options keep bash from reading startup files, and the C locale keeps its errors in English.
 */
export function relayCommandLine({ host, port }: HostPort, marker: string): string {
    if (!isRelayAddress(host)) throw new Error(`not an address: ${JSON.stringify(host)}`);
    return `env LC_ALL=C bash --norc -p -c '${SCRIPT}' ${RELAY_NAME} ${marker} '${host}' ${port}`;
}

/**
 * Returns the network's reason for a failed connection, such as "Connection refused", from the shell's errors.
 * Undefined if the shell did not get as far as the network, for example because it was built without `/dev/tcp`.
 */
export function networkFailureOf(shellErrors: string, address: string): string | undefined {
    const [firstLine = ""] = shellErrors.split("\n");
    const [operation, reason = ""] = firstLine.split(": ").slice(-2);
    const lacksAddressFamily = operation === "socket" && reason.startsWith("Address family");
    return operation === "connect" || operation === address || lacksAddressFamily ? reason : undefined;
}
