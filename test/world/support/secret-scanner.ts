/** Detects leaks of known secrets in text and in running processes. */
import { processIds, readProcFile } from "./engine-processes";

/** Shorter lines of a key could match by chance. */
const MIN_LINE_LENGTH = 16;
/** Every OpenSSH key without a passphrase starts with this prefix. */
const OPENSSH_KEY_PREFIX = "b3BlbnNzaC1rZXktdjEAAAAABG5vbmU";

/** Searches text for the secrets that a test planted, in any common encoding. */
export class SecretScanner {
    private readonly encodings: { readonly name: string; readonly encoded: string }[] = [];

    constructor(secrets: Readonly<Record<string, string>> = {}) {
        for (const [name, secret] of Object.entries(secrets)) this.add(name, secret);
    }

    add(name: string, secret: string): void {
        for (const encoded of encodingsOf(secret)) this.encodings.push({ name, encoded });
    }

    /** Returns the names of the secrets that occur in the text. */
    findIn(text: string): string[] {
        return [...new Set(this.encodings.filter(({ encoded }) => text.includes(encoded)).map(({ name }) => name))];
    }
}

/** Returns the secret, or each of its lines: verbatim, JSON-escaped once and twice, URL-encoded, hex and base64. */
function encodingsOf(secret: string): Set<string> {
    const isDistinctive = (line: string): boolean => !line.startsWith("-----") && !line.startsWith(OPENSSH_KEY_PREFIX);
    const lines = secret.split("\n").filter((line) => line.length >= MIN_LINE_LENGTH && isDistinctive(line));
    const jsonEscape = (text: string): string => JSON.stringify(text).slice(1, -1);
    const pieces = lines.length > 1 ? lines : [secret];
    return new Set(
        pieces.flatMap((piece) => [
            piece,
            jsonEscape(piece),
            jsonEscape(jsonEscape(piece)),
            encodeURIComponent(piece),
            Buffer.from(piece).toString("hex"),
            ...[0, 1, 2].map((offset) => innerBase64(piece, offset)),
        ]),
    );
}

/** Encodes the piece at a byte offset, and drops the base64 characters that depend on the surrounding bytes. */
function innerBase64(piece: string, offset: number): string {
    const text = Buffer.from(" ".repeat(offset) + piece).toString("base64");
    return text.slice(offset === 0 ? 0 : 4, text.length - 4);
}

/** Polls the command lines and environments of all readable processes for secrets. */
export class ProcessScanner {
    private readonly found = new Set<string>();
    private readonly commandLines = new Set<string>();
    private readonly timer: NodeJS.Timeout;

    constructor(
        private readonly scanner: SecretScanner,
        intervalMs = 100,
    ) {
        this.timer = setInterval(() => this.poll(), intervalMs);
    }

    /** Stops polling. Returns the number of distinct command lines, and each leak as `<secret> in <file>`. */
    stop(): { readonly commandLines: number; readonly found: readonly string[] } {
        clearInterval(this.timer);
        return { commandLines: this.commandLines.size, found: [...this.found] };
    }

    private poll(): void {
        for (const pid of processIds()) {
            const line = readProcFile(pid, "cmdline");
            this.scan("cmdline", line);
            // An environment rarely changes, so read it only once per process and command line.
            if (!this.commandLines.has(`${pid} ${line}`)) this.scan("environ", readProcFile(pid, "environ"));
            this.commandLines.add(`${pid} ${line}`);
        }
    }

    private scan(file: string, text: string): void {
        for (const name of this.scanner.findIn(text)) this.found.add(`${name} in ${file}`);
    }
}
