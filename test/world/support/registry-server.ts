/** OCI registries for tests: an in-process fake, and Docker's real registry. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, request as startRequest, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { createPrivateKey, sign, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { type KeyPair, TestCa } from "./pki";
import { findBinary, freePort, ServerProcess, temporaryFolder } from "./server-process";
import type { PushedManifest } from "./registry-content";

export const REPOSITORY = "mke/k0s";
export const CREDENTIALS = { username: "reader", password: "pass:with-colon" } as const;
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

const registryBinary = findBinary("registry");

/** Starts a fake that implements the pull API. Like cloud registries, it redirects blob requests to another server. */
export async function fakeRegistry(auth: RegistryAuth): Promise<TestRegistry> {
    const ca = await TestCa.create("registry-ca");
    const leaf = await ca.issue("CN=registry", ["127.0.0.1"]);
    const content = new Map<string, { readonly type: string; readonly body: Buffer }>();
    const requests: string[] = [];
    const storage = await serve(leaf, (request, response) => {
        requests.push(`storage ${authScheme(request)}`);
        const found = content.get(request.url ?? "");
        response.writeHead(found === undefined ? 404 : 200).end(found?.body);
    });
    const tokens = auth === "token" ? await tokenServer(leaf, () => "the-token") : undefined;
    const registry = await serve(leaf, (request, response) => {
        const path = request.url ?? "";
        requests.push(`${path} ${authScheme(request)}`);
        const expected = { none: undefined, basic: basicAuth(CREDENTIALS), token: "Bearer the-token" }[auth];
        if (expected !== undefined && request.headers.authorization !== expected) {
            response.setHeader("www-authenticate", challenge(auth, tokens?.realm));
            return sendJson(response, 401, { errors: [{ code: "UNAUTHORIZED", message: "authentication required" }] });
        }
        const found = content.get(path);
        if (found === undefined)
            return sendJson(response, 404, { errors: [{ code: "MANIFEST_UNKNOWN", message: "manifest unknown" }] });
        if (path.includes("/blobs/")) response.writeHead(307, { location: `https://${storage.name}${path}` }).end();
        else response.writeHead(200, { "content-type": found.type }).end(found.body);
    });
    const store = (kind: string, reference: string, type: string, body: Buffer): void =>
        void content.set(`/v2/${REPOSITORY}/${kind}/${reference}`, { type, body });
    const push = (tag: string, { digest, mediaType, content: body, blobs, manifests }: PushedManifest): void => {
        for (const item of manifests) push(item.digest, item);
        for (const item of blobs) store("blobs", item.digest, "application/octet-stream", item.content);
        for (const reference of [tag, digest]) store("manifests", reference, mediaType, body);
    };
    return {
        name: registry.name,
        ca: ca.cert,
        requests,
        push: async (tag, manifest) => push(tag, manifest),
        close: async () => {
            for (const item of [registry, storage, tokens]) await item?.close();
        },
    };
}

/** Starts Docker's `registry` binary. */
export async function realRegistry(auth: RegistryAuth): Promise<TestRegistry> {
    const ca = await TestCa.create("registry-ca");
    const leaf = await ca.issue("CN=registry", ["127.0.0.1"]);
    const signer = await ca.issue("CN=token-signer");
    const folder = temporaryFolder("registry");
    const write = (name: string, text: string): string => {
        writeFileSync(join(folder.path, name), text, { mode: 0o600 });
        return join(folder.path, name);
    };
    const port = await freePort();
    const tokens = auth === "token" ? await tokenServer(leaf, (scope) => signedToken(signer, scope)) : undefined;
    const config = {
        version: 0.1,
        log: { level: "error" },
        storage: { filesystem: { rootdirectory: join(folder.path, "data") } },
        http: {
            addr: `127.0.0.1:${port}`,
            secret: "test",
            tls: { certificate: write("tls.crt", leaf.cert), key: write("tls.key", leaf.key) },
        },
        ...(auth === "basic" && {
            auth: { htpasswd: { realm: "test", path: write("htpasswd", `${CREDENTIALS.username}:${HTPASSWD}\n`) } },
        }),
        ...(tokens && {
            auth: {
                token: {
                    realm: tokens.realm,
                    service: SERVICE,
                    issuer: SERVICE,
                    rootcertbundle: write("signers.crt", ca.cert),
                },
            },
        }),
    };
    const configFile = write("config.yml", stringify(config));
    const server = new ServerProcess(registryBinary ?? "registry", ["serve", configFile]);
    const name = `127.0.0.1:${port}`;
    const urlOf = (path: string): URL => new URL(path, `https://${name}`);
    const pushToken = signedToken(signer, `repository:${REPOSITORY}:pull,push`);
    const authorization = { none: undefined, basic: basicAuth(CREDENTIALS), token: `Bearer ${pushToken}` }[auth];
    const send = async (method: string, url: string, type: string, body?: Buffer): Promise<string> => {
        const headers = { "content-type": type, ...(authorization !== undefined && { authorization }) };
        const { status, location } = await httpsRequest(urlOf(url), { method, headers, ca: ca.cert }, body);
        if (status > 299) throw new Error(`${method} ${url}: ${status}`);
        return location;
    };
    const push = async (tag: string, { mediaType, content, blobs, manifests }: PushedManifest): Promise<void> => {
        for (const item of manifests) await push(item.digest, item);
        for (const item of blobs) {
            const upload = urlOf(await send("POST", `/v2/${REPOSITORY}/blobs/uploads/`, "text/plain"));
            upload.searchParams.set("digest", item.digest);
            await send("PUT", upload.href, "application/octet-stream", item.content);
        }
        await send("PUT", `/v2/${REPOSITORY}/manifests/${tag}`, mediaType, content);
    };
    const close = async (): Promise<void> => {
        await server.stop();
        await tokens?.close();
        folder.remove();
    };
    try {
        const isReady = (): Promise<boolean> =>
            httpsRequest(urlOf("/v2/"), { method: "GET", headers: {}, ca: ca.cert }).then(() => true);
        await server.waitUntil(isReady, START_TIMEOUT_MS);
    } catch (error) {
        await close();
        throw error;
    }
    return { name, ca: ca.cert, requests: [], push, close };
}

interface HttpsServer {
    readonly name: string;
    close(): Promise<void>;
}

async function serve(
    { cert, key }: KeyPair,
    handle: (request: IncomingMessage, response: ServerResponse) => void,
): Promise<HttpsServer> {
    const server: Server = createServer({ cert, key }, handle);
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", () => resolve()));
    return {
        name: `127.0.0.1:${(server.address() as AddressInfo).port}`,
        close: () => {
            server.closeAllConnections();
            return new Promise((resolve) => server.close(() => resolve()));
        },
    };
}

/** Starts a token server that accepts only `CREDENTIALS`. */
async function tokenServer(
    leaf: KeyPair,
    issue: (scope: string) => string,
): Promise<HttpsServer & { readonly realm: string }> {
    const server = await serve(leaf, (request, response) => {
        const query = new URL(request.url ?? "/", "https://localhost").searchParams;
        const isAuthorized =
            request.headers.authorization === basicAuth(CREDENTIALS) && query.get("service") === SERVICE;
        if (isAuthorized) sendJson(response, 200, { token: issue(query.get("scope") ?? "") });
        else sendJson(response, 401, { errors: [{ code: "UNAUTHORIZED", message: "incorrect username or password" }] });
    });
    return { ...server, realm: `https://${server.name}/token` };
}

/** Signs a token as the distribution project specifies: with ES256, and with the signer's certificate in the header. */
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

function basicAuth({ username, password }: { readonly username: string; readonly password: string }): string {
    return `Basic ${Buffer.from(`${username}:${password}`).toString("base64")}`;
}

function authScheme({ headers: { authorization } }: IncomingMessage): string {
    return authorization?.split(" ")[0] ?? "anonymous";
}

function sendJson(response: ServerResponse, status: number, content: object): void {
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(content));
}

function httpsRequest(
    url: URL,
    { ca, method, headers }: { readonly ca: string; readonly method: string; readonly headers: Record<string, string> },
    body?: Buffer,
): Promise<{ readonly status: number; readonly location: string }> {
    return new Promise((resolve, reject) => {
        startRequest(url, { ca, method, headers, agent: false }, (response) => {
            response.resume();
            response.once("end", () =>
                resolve({ status: response.statusCode ?? 0, location: response.headers.location ?? "" }),
            );
        })
            .once("error", reject)
            .end(body);
    });
}
