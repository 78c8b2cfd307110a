/** Runs test cases in a child process, because fake timers need a process of their own. */
import { type ChildProcess, fork } from "node:child_process";
import { inspect } from "node:util";
import { useVirtualTime } from "./virtual-time";

export class ForkedCases {
    private child: ChildProcess | undefined;

    /** `runner` is the path of a script that calls `serveCases`. */
    constructor(private readonly runner: string) {}

    async run(index: number): Promise<void> {
        if (this.child?.connected !== true)
            this.child = fork(this.runner, { stdio: ["ignore", "ignore", "inherit", "ipc"] });
        const child = this.child.removeAllListeners("exit").removeAllListeners("message");
        const failure = await new Promise<string>((resolve) => {
            child.once("message", resolve).once("exit", () => resolve("the runner exited"));
            child.send(index);
        });
        if (failure !== "") throw new Error(failure);
    }

    close(): void {
        this.child?.kill();
    }
}

/** Call this in the child process. It receives the index of a case, and responds with the failure or "". */
export function serveCases(run: (index: number) => Promise<void>): void {
    useVirtualTime();
    // Each simulated provider process adds a listener to these streams, which would trigger Node.js's leak warning.
    for (const stream of [process.stdout, process.stderr]) stream.setMaxListeners(0);
    process.on("disconnect", () => process.exit());
    process.on("message", (index: number) => {
        run(index).then(
            () => process.send?.(""),
            (error: unknown) => process.send?.(error instanceof Error ? error.stack : inspect(error)),
        );
    });
}
