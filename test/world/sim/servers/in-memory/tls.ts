/** Replacements for Node's TLS functions in the in-memory transport. */
import { EventEmitter } from "node:events";
import tls from "node:tls";
import { memoized } from "../../model/memoized";
import { type Identity, parseCertificate, trustEachOther } from "./certificates";
import { MemoryChannel } from "./channel";
import type { HttpsService } from "./http";

const { connect: realConnect, createSecureContext: realCreateContext } = tls;
const identities = new WeakMap<tls.SecureContext, Identity>();

/** Replaces a TLS socket whose handshake would succeed. */
export class MemoryTls extends EventEmitter {
    destroyed = false;

    constructor(
        readonly channel: MemoryChannel,
        readonly service: HttpsService,
    ) {
        super();
        channel.resume().once("close", () => this.destroy());
        // The handshake takes one round trip.
        channel.send(() => channel.peer.send(() => this.emit("secureConnect")));
    }

    getPeerCertificate(): Pick<tls.PeerCertificate, "fingerprint256"> {
        return parseCertificate(this.service.identity.cert);
    }

    destroy(error?: Error): void {
        if (this.destroyed) return;
        this.destroyed = true;
        this.channel.destroy();
        process.nextTick(() => this.emit("close", error));
    }
}

/** Replaces `tls.connect`. A handshake that might fail is left to OpenSSL, so that the errors are real. */
export function connectTls(options: tls.ConnectionOptions, ...rest: []): tls.TLSSocket | MemoryTls {
    const { socket, secureContext, rejectUnauthorized, servername = "" } = options;
    if (!(socket instanceof MemoryChannel) || socket.peer.https === undefined) return realConnect(options, ...rest);
    const client = secureContext && identities.get(secureContext);
    const server = socket.peer.https.identity;
    const wouldSucceed = client
        ? trustEachOther(client, server) && parseCertificate(server.cert).checkHost(servername) !== undefined
        : rejectUnauthorized === false;
    return wouldSucceed ? new MemoryTls(socket, socket.peer.https) : realConnect(options, ...rest);
}

/** Replaces `tls.createSecureContext`, and caches one context per client identity. */
export function createContext(options: tls.SecureContextOptions = {}): tls.SecureContext {
    const { ca, cert, key, ...otherOptions } = options;
    const isIdentity = isPem(ca) && isPem(cert) && isPem(key) && !Object.values(otherOptions).some(Boolean);
    return isIdentity ? contextOf(ca.toString(), cert.toString(), key.toString()) : realCreateContext(options);
}

const contextOf = memoized((ca: string, cert: string, key: string) => {
    const context = realCreateContext({ ca, cert, key });
    identities.set(context, { ca, cert, key });
    return context;
});

function isPem(value: unknown): value is string | Buffer {
    return typeof value === "string" || Buffer.isBuffer(value);
}
