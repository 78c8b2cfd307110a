/**
 * The algorithms that each side offered in the handshake. Parsed from ssh2's debug log, the only place that lists them
 * (ssh2 2.0, protocol/kex.js). The rest of that log is discarded.
 */
export class AlgorithmOffers {
    private readonly lists = new Map<string, string>();

    /** The callback for ssh2's `debug` option. */
    readonly captureDebugLine = (line: string): void => {
        // Return early, because ssh2 logs a line for every packet.
        if (!line.startsWith("Handshake:")) return;
        const { side, what, names } = OFFER_LINE.exec(line)?.groups ?? {};
        if (side !== undefined && what !== undefined) this.lists.set(`${side} ${what}`, names ?? "");
    };

    /** If the handshake failed for lack of a common algorithm, describes what each side offered. */
    describeMismatch(message: string): AlgorithmMismatch | undefined {
        const kind = ALGORITHM_KINDS.find(({ failure }) => failure.test(message));
        if (kind === undefined) return undefined;
        const [hostAlgorithms, clientAlgorithms] = ["remote", "local"].map((side) =>
            formatAlgorithms(this.lists.get(`${side} ${kind.offer}`)),
        );
        return {
            what: `no matching ${kind.name}: the host offers ${hostAlgorithms}`,
            evidence: `pulumi-mke supports ${clientAlgorithms}`,
            setting: kind.setting,
        };
    }
}

export interface AlgorithmMismatch {
    readonly what: string;
    readonly evidence: string;
    /** The keyword in sshd_config. */
    readonly setting: string;
}

const OFFER_LINE = /^Handshake: \((?<side>local|remote)\) (?<what>[^:]+): (?<names>.*)$/;

/** `setting`: the keyword in sshd_config. */
const ALGORITHM_KINDS = [
    { failure: /no matching key exchange/i, offer: "KEX method", name: "key exchange", setting: "KexAlgorithms" },
    { failure: /no matching host key/i, offer: "Host key format", name: "host key type", setting: "HostKeyAlgorithms" },
    { failure: /no matching C->S cipher/i, offer: "C->S cipher", name: "cipher", setting: "Ciphers" },
    { failure: /no matching S->C cipher/i, offer: "S->C cipher", name: "cipher", setting: "Ciphers" },
    { failure: /no matching C->S MAC/i, offer: "C->S MAC", name: "MAC", setting: "MACs" },
    { failure: /no matching S->C MAC/i, offer: "S->C MAC", name: "MAC", setting: "MACs" },
] as const;

/** Extension markers, which appear in the lists but are not algorithms. */
const EXTENSION_MARKERS = /^(ext-info-[cs]|kex-strict-[cs]-.*)$/;

function formatAlgorithms(list: string | undefined): string {
    const names = (list ?? "").split(",").filter((name) => name !== "" && !EXTENSION_MARKERS.test(name));
    return names.length === 0 ? "none" : names.join(", ");
}
