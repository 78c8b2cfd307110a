/** OCI registries for tests: an in-process fake, and Docker's real registry. */
import { createPrivateKey, sign, X509Certificate } from "node:crypto";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { createServer, request as startRequest, type RequestOptions } from "node:https";
import { join } from "node:path";
import { finished } from "node:stream/promises";
import { stringify } from "yaml";
import { type KeyPair, TestCa } from "./pki";
import { findBinary, freePort, listenOnLoopback, ServerProcess, temporaryFolder } from "./server-process";
import type { PushedManifest } from "./registry-content";

export const REPOSITORY = "mke/k0s";
export const CREDENTIALS = { username: "reader", password: "pass:with-colon" } as const;
const BASIC_AUTHORIZATION = `Basic ${Buffer.from(`${CREDENTIALS.username}:${CREDENTIALS.password}`).toString("base64")}`;
/** The bcrypt hash of the password. */
const HTPASSWD = "$2b$05$abcdefghijklmnopqrstuu.Dr4y/2CN3KiBWHqs3FcTCBIMqAG95i";
const SERVICE = "test-registry";
const START_TIMEOUT_MS = 30_000;

/** The authentication scheme that a registry requires. */
export type RegistryAuth = "none" | "basic" | "token";

/** A registry on the loopback interface, with a TLS certificate from its own CA. */
export interface TestRegistry {
    /** `127.0.0.1:port`. */
    readonly name: string;
    readonly ca: string;
    /** The path and authorization scheme of each request. Only the fake registry records them. */
    readonly requests: string[];
    push(tag: string, manifest: PushedManifest): Promise<void>;
    close(): Promise<void>;
}

export interface FakeRegistry extends TestRegistry {
    /** The `127.0.0.1:port` of the server that has the blobs. */
    readonly storageName: string;
}

/**
 * Starts a fake that implements the pull API. Like cloud registries, it redirects blob requests to another server,
 * which responds after `delayMsOf` the blob.
 */
export async function fakeRegistry(auth: RegistryAuth, delayMsOf = (_blob: Buffer) => 0): Promise<FakeRegistry> {
    const ca = await TestCa.create("registry-ca");
    const keyPair = await ca.issue("CN=registry", ["127.0.0.1"]);
    const content = new Map<string, { readonly type: string; readonly body: Buffer }>();
    const requests: string[] = [];
    const storage = await serve(keyPair, (request, response) => {
        requests.push(`storage ${authScheme(request)}`);
        const found = content.get(request.url ?? "");
        if (found === undefined) response.writeHead(404).end();
        else setTimeout(() => response.writeHead(200).end(found.body), delayMsOf(found.body)).unref();
    });
    const tokenService = auth === "token" ? await tokenServer(keyPair, () => "the-token") : undefined;
    const registry = await serve(keyPair, (request, response) => {
        const path = request.url ?? "";
        requests.push(`${path} ${authScheme(request)}`);
        const expected = { none: undefined, basic: BASIC_AUTHORIZATION, token: "Bearer the-token" }[auth];
        if (expected !== undefined && request.headers.authorization !== expected) {
            response.setHeader("www-authenticate", challenge(auth, tokenService?.realm));
            return sendError(response, 401, "UNAUTHORIZED", "authentication required");
        }
        const found = content.get(path);
        if (found === undefined) return sendError(response, 404, "MANIFEST_UNKNOWN", "manifest unknown");
        if (path.includes("/blobs/")) response.writeHead(307, { location: `https://${storage.name}${path}` }).end();
        else response.writeHead(200, { "content-type": found.type }).end(found.body);
    });
    const store = (kind: string, reference: string, type: string, body: Buffer): void =>
        void content.set(`/v2/${REPOSITORY}/${kind}/${reference}`, { type, body });
    const push = (tag: string, { digest, mediaType, content: body, blobs, manifests }: PushedManifest): void => {
        for (const child of manifests) push(child.digest, child);
        for (const blob of blobs) store("blobs", blob.digest, "application/octet-stream", blob.content);
        for (const reference of [tag, digest]) store("manifests", reference, mediaType, body);
    };
    return {
        name: registry.name,
        storageName: storage.name,
        ca: ca.cert,
        requests,
        push: async (tag, manifest) => push(tag, manifest),
        close: async () => {
            for (const server of [registry, storage, tokenService]) await server?.close();
        },
    };
}

/** Starts Docker's `registry` binary. */
export async function realRegistry(auth: RegistryAuth): Promise<TestRegistry> {
    const ca = await TestCa.create("registry-ca");
    const keyPair = await ca.issue("CN=registry", ["127.0.0.1"]);
    const signer = await ca.issue("CN=token-signer");
    const folder = temporaryFolder("registry");
    const name = `127.0.0.1:${await freePort()}`;
    const tokenService =
        auth === "token" ? await tokenServer(keyPair, (scope) => signedToken(signer, scope)) : undefined;
    const tls = { certificate: folder.write("tls.crt", keyPair.cert), key: folder.write("tls.key", keyPair.key) };
    const htpasswd = { realm: "test", path: folder.write("htpasswd", `${CREDENTIALS.username}:${HTPASSWD}\n`) };
    const rootcertbundle = folder.write("signers.crt", ca.cert);
    const token = { realm: tokenService?.realm, service: SERVICE, issuer: SERVICE, rootcertbundle };
    const config = stringify({
        version: 0.1,
        log: { level: "error" },
        storage: { filesystem: { rootdirectory: join(folder.path, "data") } },
        http: { addr: name, secret: "test", tls },
        auth: { none: undefined, basic: { htpasswd }, token: { token } }[auth],
    });
    const server = new ServerProcess(findBinary("registry") ?? "registry", [
        "serve",
        folder.write("config.yml", config),
    ]);
    const urlOf = (path: string): URL => new URL(path, `https://${name}`);
    const pushToken = signedToken(signer, `repository:${REPOSITORY}:pull,push`);
    const authorization = { none: undefined, basic: BASIC_AUTHORIZATION, token: `Bearer ${pushToken}` }[auth];
    /** Sends a request that must succeed, and returns the Location header of the response. */
    const send = async (method: string, url: string, type: string, body?: Buffer): Promise<string> => {
        const headers = { "content-type": type, ...(authorization !== undefined && { authorization }) };
        const { status, location } = await httpsRequest(urlOf(url), { method, headers, ca: ca.cert }, body);
        if (status > 299) throw new Error(`${method} ${url}: ${status}`);
        return location;
    };
    const push = async (tag: string, { mediaType, content, blobs, manifests }: PushedManifest): Promise<void> => {
        for (const child of manifests) await push(child.digest, child);
        for (const blob of blobs) {
            const upload = urlOf(await send("POST", `/v2/${REPOSITORY}/blobs/uploads/`, "text/plain"));
            upload.searchParams.set("digest", blob.digest);
            await send("PUT", upload.href, "application/octet-stream", blob.content);
        }
        await send("PUT", `/v2/${REPOSITORY}/manifests/${tag}`, mediaType, content);
    };
    const close = async (): Promise<void> => {
        await server.stop();
        await tokenService?.close();
        folder.remove();
    };
    try {
        await server.waitUntil(() => httpsRequest(urlOf("/v2/"), { ca: ca.cert }).then(() => true), START_TIMEOUT_MS);
    } catch (error) {
        await close();
        throw error;
    }
    return { name, ca: ca.cert, requests: [], push, close };
}

async function serve({ cert, key }: KeyPair, handle: RequestListener) {
    const server = createServer({ cert, key }, handle);
    return {
        name: `127.0.0.1:${await listenOnLoopback(server)}`,
        close: () => {
            server.closeAllConnections();
            return new Promise<void>((resolve) => server.close(() => resolve()));
        },
    };
}

/** Starts a token server that accepts only `CREDENTIALS`. */
async function tokenServer(keyPair: KeyPair, issue: (scope: string) => string) {
    const server = await serve(keyPair, (request, response) => {
        const query = new URL(request.url ?? "/", "https://localhost").searchParams;
        const isAuthorized = request.headers.authorization === BASIC_AUTHORIZATION && query.get("service") === SERVICE;
        if (isAuthorized) sendJson(response, 200, { token: issue(query.get("scope") ?? "") });
        else sendError(response, 401, "UNAUTHORIZED", "incorrect username or password");
    });
    return { ...server, realm: `https://${server.name}/token` };
}

/** Signs a JWT as Docker's registry requires: with ES256, and with the signer's certificate in the header. */
function signedToken({ cert, key }: KeyPair, scope: string): string {
    const [type = "", name = "", actions = ""] = scope.split(":");
    const now = Math.floor(Date.now() / 1000);
    const validity = { iat: now, nbf: now - 60, exp: now + 600 };
    const access = [{ type, name, actions: actions.split(",") }];
    const claims = { iss: SERVICE, aud: SERVICE, sub: CREDENTIALS.username, jti: String(now), ...validity, access };
    const header = { typ: "JWT", alg: "ES256", x5c: [new X509Certificate(cert).raw.toString("base64")] };
    const text = [header, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    const signature = sign("sha256", Buffer.from(text), { key: createPrivateKey(key), dsaEncoding: "ieee-p1363" });
    return `${text}.${signature.toString("base64url")}`;
}

function challenge(auth: RegistryAuth, realm = ""): string {
    if (auth === "basic") return 'Basic realm="test"';
    return `Bearer realm="${realm}",service="${SERVICE}",scope="repository:${REPOSITORY}:pull"`;
}

function authScheme({ headers: { authorization } }: IncomingMessage): string {
    return authorization?.split(" ")[0] ?? "anonymous";
}

function sendJson(response: ServerResponse, status: number, content: object): void {
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(content));
}

function sendError(response: ServerResponse, status: number, code: string, message: string): void {
    sendJson(response, status, { errors: [{ code, message }] });
}

async function httpsRequest(url: URL, options: RequestOptions, body?: Buffer) {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
        const request = startRequest(url, { ...options, agent: false }, resolve);
        request.once("error", reject).end(body);
    });
    await finished(response.resume());
    return { status: response.statusCode ?? 0, location: response.headers.location ?? "" };
}
