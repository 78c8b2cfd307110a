/** Calls functions in a child process, so that their CPU time and memory are measured apart from the benchmark's. */
import { type ChildProcess, fork, type ForkOptions } from "node:child_process";
import { join } from "node:path";

/** The functions that a child process offers. Their arguments and results must be serialisable as JSON. */
type Methods = Readonly<Record<string, (...args: never[]) => unknown>>;

interface Request {
    readonly id: number;
    readonly method: string;
    readonly args: readonly never[];
}

type Response = { readonly id: number } & ({ readonly value: unknown } | { readonly error: string });

/** The parent's handle of a child process. The child exits when it is stopped or when the parent exits. */
export class BenchProcess<M extends Methods> {
    private readonly child: ChildProcess;
    /** The callback of each request, by request ID. */
    private readonly callbacks = new Map<number, (response: Response) => void>();

    /** `file` is the name of a compiled module in this folder that calls `serve`. */
    constructor(file: string) {
        // The child does not inherit `--enable-source-maps`, because Pulumi starts a provider without that flag.
        const options: ForkOptions = { execArgv: [], stdio: ["ignore", "ignore", "inherit", "ipc"] };
        this.child = fork(join(__dirname, file), options);
        this.child.on("message", (response: Response) => this.callbacks.get(response.id)?.(response));
        this.child.once("exit", () => {
            for (const [id, callback] of this.callbacks) callback({ id, error: `${file} has exited` });
        });
    }

    /** Starts a child process for one action, and stops the process afterwards. */
    static using<M extends Methods, T>(file: string, action: (child: BenchProcess<M>) => Promise<T>): Promise<T> {
        const child = new BenchProcess<M>(file);
        return action(child).finally(() => child.stop());
    }

    /** Calls a method in the child process, and returns its result. */
    call<N extends keyof M & string>(method: N, ...args: Parameters<M[N]>): Promise<Awaited<ReturnType<M[N]>>> {
        const id = this.callbacks.size;
        return new Promise((resolve, reject) => {
            this.callbacks.set(id, (response) => {
                if ("error" in response) reject(new Error(response.error));
                else resolve(response.value as Awaited<ReturnType<M[N]>>);
            });
            this.child.send({ id, method, args } satisfies Request);
        });
    }

    stop(): void {
        this.child.disconnect();
    }
}

/** In a child process, serves the parent's calls of these methods until the parent disconnects. */
export function serve(methods: Methods): void {
    const handle = async ({ id, method, args }: Request): Promise<Response> => {
        try {
            return { id, value: await methods[method]?.(...args) };
        } catch (error) {
            return { id, error: String((error as Error).stack) };
        }
    };
    process.on("message", (request: Request) => void handle(request).then((response) => process.send?.(response)));
    process.once("disconnect", () => process.exit());
}
