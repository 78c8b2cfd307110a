/** Where a command reads and writes; a process has all of it. */
export interface Terminal {
    readonly stdin: AsyncIterable<string | Uint8Array>;
    readonly stdout: Output;
    /** Progress and errors. */
    readonly stderr: Output;
}

interface Output {
    write(text: string): unknown;
    readonly isTTY?: boolean;
    readonly columns?: number;
}

/** How a command ends. */
export const EXIT = {
    /** Done; of a look: all is as described. */
    fine: 0,
    /** It could not be done, or not be looked at. */
    failed: 1,
    drift: 2,
    refused: 3,
    /** The arguments, or what they name, are wrong. */
    usage: 4,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Says how far it is: in one line that changes on a terminal, else in a line each. `end` leaves a line of its own. */
export function progressOn({ stderr }: Terminal): {
    readonly told: (what: string, done: number, total: number) => void;
    readonly end: () => void;
} {
    const isLive = stderr.isTTY === true;
    return {
        told: (what, done, total) => {
            const line = `inspected ${done} of ${total}: ${what}`;
            stderr.write(isLive ? `\r\u001b[K${line}` : `${line}\n`);
        },
        end: () => {
            if (isLive) stderr.write("\r\u001b[K");
        },
    };
}

export async function textFrom({ stdin }: Terminal): Promise<string> {
    const chunks: Buffer[] = [];
    for await (const chunk of stdin) chunks.push(Buffer.from(chunk));
    return Buffer.concat(chunks).toString("utf8");
}
