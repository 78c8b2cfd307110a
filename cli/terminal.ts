/** A command's standard streams. `process` satisfies this interface. */
export interface Terminal {
    readonly stdin: AsyncIterable<string | Uint8Array>;
    readonly stdout: Output;
    /** Progress and errors. */
    readonly stderr: Output;
}

interface Output {
    write(text: string): unknown;
    readonly isTTY?: boolean;
}

export const EXIT = {
    /** Success. For `inspect`, everything is in sync. */
    success: 0,
    /** The command failed, or a host or cluster could not be inspected. */
    failed: 1,
    drift: 2,
    refused: 3,
    /** Invalid arguments or input file. */
    usage: 4,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Reports progress on one updating line on a terminal, or otherwise line by line. `end` clears the updating line. */
export function createProgressReporter({ stderr }: Terminal): {
    readonly report: (label: string, done: number, total: number) => void;
    readonly end: () => void;
} {
    const isInteractive = stderr.isTTY === true;
    return {
        report: (label, done, total) => {
            const line = `inspected ${done} of ${total}: ${label}`;
            stderr.write(isInteractive ? `\r\u001b[K${line}` : `${line}\n`);
        },
        end: () => {
            if (isInteractive) stderr.write("\r\u001b[K");
        },
    };
}
