import { type ChildProcess, fork, type ForkOptions } from "node:child_process";
import { join } from "node:path";

/** What a process does for another one: plain data goes in and comes out. */
type Services = Readonly<Record<string, (...args: never[]) => unknown>>;

interface Call {
    readonly id: number;
    readonly name: string;
    readonly args: readonly never[];
}

type Answer = { readonly id: number } & ({ readonly value: unknown } | { readonly error: string });

/** Another process of this bench, so that its CPU and memory are its own. It ends with this one. */
export class Other<S extends Services> {
    private readonly child: ChildProcess;
    private readonly waiting = new Map<number, (answer: Answer) => void>();

    /** `file`: one of this folder that calls `serve`. */
    constructor(private readonly file: string) {
        // Source maps are for our errors: Pulumi's process reads none.
        const options: ForkOptions = { execArgv: [], stdio: ["ignore", "ignore", "inherit", "ipc"] };
        this.child = fork(join(__dirname, file), options);
        this.child.on("message", (answer: Answer) => this.waiting.get(answer.id)?.(answer));
        this.child.once("exit", () => this.fail());
    }

    /** Starts a process for one action, and ends it afterwards. */
    static using<S extends Services, T>(file: string, action: (other: Other<S>) => Promise<T>): Promise<T> {
        const other = new Other<S>(file);
        return action(other).finally(() => other.end());
    }

    ask<N extends keyof S & string>(name: N, ...args: Parameters<S[N]>): Promise<Awaited<ReturnType<S[N]>>> {
        const id = this.waiting.size;
        return new Promise((resolve, reject) => {
            this.waiting.set(id, (answer) => {
                if ("error" in answer) reject(new Error(answer.error));
                else resolve(answer.value as Awaited<ReturnType<S[N]>>);
            });
            this.child.send({ id, name, args } satisfies Call);
        });
    }

    end(): void {
        this.child.disconnect();
    }

    private fail(): void {
        for (const [id, tell] of this.waiting) tell({ id, error: `${this.file} has ended` });
    }
}

/** Does this for the process that started this one. */
export function serve(services: Services): void {
    const answer = async ({ id, name, args }: Call): Promise<Answer> => {
        try {
            return { id, value: await services[name]?.(...args) };
        } catch (error) {
            return { id, error: String((error as Error).stack) };
        }
    };
    process.on("message", (call: Call) => void answer(call).then((said) => process.send?.(said)));
    process.once("disconnect", () => process.exit());
}
