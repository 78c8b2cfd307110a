import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type BaseAgent, createAgent, type ParsedKey } from "ssh2";
import type { Deadline } from "../../../basics/deadline";
import { type Identities, PASSPHRASE_VARIABLE } from "../credentials";
import { fingerprintOf } from "../host-key";
import { type KeyParseResult, readPrivateKey } from "../private-key";
import type { CertificateSources } from "../unused-certificate";
import { expandHome, expandTokens, type HostConfig } from "./config";
import { runTool } from "./tool";

/** Reads the host's IdentityFile keys and selects its agent. Like OpenSSH, skips files that cannot be used. */
export async function readIdentities(config: HostConfig, deadline: Deadline): Promise<Identities> {
    const paths = config.identityFiles.map((path) => expandTokens(expandHome(path), config, "path"));
    const files = await Promise.all(paths.map(async (path) => ({ path, ...(await readKeyFile(path)) })));
    const keys = files.filter((file) => "key" in file);
    const unusable = files.filter((file) => "unusable" in file);
    const skipped = unusable.map((file) => `${file.path} ${file.unusable}`);
    const socket = agentSocket(config);
    if (socket === undefined || !config.identitiesOnly) return { keys, skipped, agent: socket };
    // With IdentitiesOnly, the agent may offer only keys that match an IdentityFile. A file that is unusable as a
    // private key (encrypted, public or missing) can still identify such a key, directly or through its .pub file.
    const publicKeyPaths = unusable.flatMap(({ path }) => [path, `${path}.pub`]).filter((path) => existsSync(path));
    const listings = await Promise.all(
        publicKeyPaths.map((path) => runTool("ssh-keygen", ["-l", "-E", "sha256", "-f", path], config.alias, deadline)),
    );
    const fingerprints = listings.flatMap(({ stdout }) => /SHA256:\S+/.exec(stdout)?.[0] ?? []);
    return { keys, skipped, agent: fingerprints.length === 0 ? undefined : restrictedAgent(socket, fingerprints) };
}

/** `ssh` also finds a key's certificate by its name, and accepts a certificate as an IdentityFile. */
export function certificateSourcesOf(config: HostConfig, agentSocketPath: string | undefined): CertificateSources {
    const paths = [
        ...config.certificateFiles,
        ...config.identityFiles.map((path) => `${path.replace(/(-cert)?\.pub$/, "")}-cert.pub`),
    ];
    const files = paths.flatMap((path) => {
        try {
            return expandTokens(expandHome(path), config, "path");
        } catch {
            // The files only explain a failed login, so an unknown token must not cause one.
            return [];
        }
    });
    return { files, agentSocket: agentSocketPath ?? agentSocket(config), usesOpenSsh: true };
}

async function readKeyFile(path: string): Promise<KeyParseResult> {
    let text: string;
    try {
        text = await readFile(path, "utf8");
    } catch (error) {
        const { code } = error as NodeJS.ErrnoException;
        return { unusable: code === "ENOENT" ? "does not exist" : `cannot be read (${code})` };
    }
    const withoutPassphrase = readPrivateKey(text, undefined);
    if ("key" in withoutPassphrase) return withoutPassphrase;
    const passphrase = process.env[PASSPHRASE_VARIABLE] || undefined;
    if (passphrase !== undefined) return readPrivateKey(text, passphrase);
    return { unusable: `is encrypted or unsupported (use an SSH agent or ${PASSPHRASE_VARIABLE})` };
}

export function agentSocket({ identityAgent = "SSH_AUTH_SOCK" }: HostConfig): string | undefined {
    if (identityAgent === "none") return undefined;
    const isVariable = identityAgent === "SSH_AUTH_SOCK" || identityAgent.startsWith("$");
    return isVariable ? process.env[identityAgent.replace(/[${}]/g, "")] || undefined : expandHome(identityAgent);
}

/** Offers only these keys: every other key would count against the server's MaxAuthTries. */
function restrictedAgent(socket: string, fingerprints: readonly string[]): BaseAgent {
    const agent = createAgent(socket);
    const listAllIdentities = agent.getIdentities.bind(agent);
    const isAllowed = (key: unknown): boolean =>
        fingerprints.includes(fingerprintOf((key as ParsedKey).getPublicSSH()));
    agent.getIdentities = (done): void => listAllIdentities((error, keys) => done(error, keys?.filter(isAllowed)));
    return agent;
}
