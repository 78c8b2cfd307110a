/**
 * A private SSH agent for one login. It lets `ssh` use keys that this process holds, which therefore reach neither the
 * disk nor another process. `ssh` uses only one agent, so requests for other keys are passed on to the user's.
 */
import { connect, createServer, type Socket } from "node:net";
import type { ParsedKey } from "ssh2";
import { encode, encodeMessage, FieldReader, readFrames } from "../../wire";

/** From draft-miller-ssh-agent. */
const FAILURE = 5;
const REQUEST_IDENTITIES = 11;
const IDENTITIES_ANSWER = 12;
const SIGN_REQUEST = 13;
const SIGN_RESPONSE = 14;
const RSA_HASH_BY_FLAG: Readonly<Record<number, string>> = { 2: "256", 4: "512" };

export interface AgentKeys {
    readonly keys: readonly ParsedKey[];
    /** The socket of the user's agent. */
    readonly userAgent: string | undefined;
}

type Ask = (request: Buffer) => Promise<Buffer>;

/** Listens on `path` until the returned function is called. */
export function serveAgent(path: string, { keys, userAgent }: AgentKeys, onError: (error: Error) => void): () => void {
    const sockets: Socket[] = [];
    const server = createServer((client) => {
        // The user's agent binds a connection to one host, so each client needs its own.
        const upstream = userAgent === undefined ? undefined : connect(userAgent);
        for (const socket of [client, upstream]) if (socket) sockets.push(socket.on("error", () => undefined));
        const askUserAgent = askerOf(upstream);
        // `ssh` waits for each reply before it sends the next request.
        readFrames(client, (request) => {
            respond(request, keys, askUserAgent).then(
                (reply) => client.write(encode(reply)),
                () => client.write(encode(encodeMessage(FAILURE))),
            );
        });
    });
    server.on("error", onError).listen(path);
    return () => {
        server.close();
        for (const socket of sockets) socket.destroy();
    };
}

/** An agent that is missing or has gone fails every request. */
function askerOf(agent: Socket | undefined): Ask {
    const failure = encodeMessage(FAILURE);
    if (agent === undefined) return () => Promise.resolve(failure);
    let onReply: (reply: Buffer) => void = () => undefined;
    readFrames(agent, (reply) => onReply(reply));
    agent.once("close", () => onReply(failure));
    return (request) =>
        new Promise((resolve) => {
            if (agent.destroyed) return resolve(failure);
            onReply = resolve;
            agent.write(encode(request));
        });
}

async function respond(request: Buffer, keys: readonly ParsedKey[], askUserAgent: Ask): Promise<Buffer> {
    const fields = new FieldReader(request);
    const type = fields.byte();
    if (type === REQUEST_IDENTITIES) return listIdentities(keys, new FieldReader(await askUserAgent(request)));
    if (type !== SIGN_REQUEST) return askUserAgent(request);
    const publicKey = fields.bytes();
    const key = keys.find((candidate) => candidate.getPublicSSH().equals(publicKey));
    if (key === undefined) return askUserAgent(request);
    return encodeMessage(SIGN_RESPONSE, sign(key, fields.bytes(), fields.uint32()));
}

/** The user's keys come last, because each counts against the server's MaxAuthTries. */
function listIdentities(keys: readonly ParsedKey[], userAnswer: FieldReader): Buffer {
    const userCount = userAnswer.byte() === IDENTITIES_ANSWER ? userAnswer.uint32() : 0;
    const ownKeys = keys.flatMap((key) => [key.getPublicSSH(), "pulumi-mke"]);
    return Buffer.concat([encodeMessage(IDENTITIES_ANSWER, keys.length + userCount, ...ownKeys), userAnswer.rest()]);
}

function sign(key: ParsedKey, data: Buffer, flags: number): Buffer {
    const bits = key.type === "ssh-rsa" ? RSA_HASH_BY_FLAG[flags] : undefined;
    // ssh2 returns an error instead of throwing it.
    const signature: unknown = key.sign(data, bits === undefined ? undefined : `sha${bits}`);
    if (!Buffer.isBuffer(signature)) throw new Error("the key cannot sign");
    const format = bits === undefined ? key.type : `rsa-sha2-${bits}`;
    return encode(format, key.type.startsWith("ecdsa-") ? fromDer(signature) : signature);
}

/** Node.js encodes an ECDSA signature as a DER sequence of two integers, and SSH as two mpints (RFC 5656 3.1.2). */
function fromDer(signature: Buffer): Buffer {
    const der = new FieldReader(signature);
    // A sequence of more than 127 bytes, as with P-521, has a second byte for its length.
    der.take(signature[1] === 0x81 ? 3 : 2);
    const readInteger = (): Buffer => der.take(der.take(2).readUInt8(1));
    return encode(readInteger(), readInteger());
}
