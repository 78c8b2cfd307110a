/** Calls functions in a child process, so that their CPU time and memory are measured apart from the benchmark's. */
import { fork } from "node:child_process";
import { join, resolve as resolvePath } from "node:path";

/** The modules in this folder that run as child processes, and the methods that each passes to `serve`. */
export interface ChildMethods {
    "load-time-process": typeof import("./load-time-process").methods;
    "provider-process": typeof import("./provider-process").methods;
    "pulumi-process": typeof import("./pulumi-process").methods;
    "removal-process": typeof import("./removal-process").methods;
    "rollout-process": typeof import("./rollout-process").methods;
    "simulation-process": typeof import("./simulation-process").methods;
    "ssh2-process": typeof import("./ssh2-process").methods;
}

/** The arguments and results of these methods must be serialisable as JSON. */
type Methods = Readonly<Record<string, (...args: never[]) => unknown>>;

interface Request {
    readonly id: number;
    readonly method: string;
    readonly args: readonly never[];
}

type Response = { readonly id: number } & ({ readonly value: unknown } | { readonly error: string });

/** Calls a method in a child process, and returns the method's result. */
export type Call<M extends Methods> = <Name extends keyof M & string>(
    method: Name,
    ...args: Parameters<M[Name]>
) => Promise<Awaited<ReturnType<M[Name]>>>;

/**
 * Starts a module as a child process, which exits when `action` has finished or this process exits. With `checkout`,
 * the module is that of another built checkout.
 */
export function withProcess<Module extends keyof ChildMethods, T>(
    module: Module,
    action: (call: Call<ChildMethods[Module]>) => Promise<T>,
    checkout?: string,
): Promise<T> {
    const folder = checkout === undefined ? __dirname : resolvePath(checkout, "dist/test/world/bench");
    // The child does not inherit `--enable-source-maps`, because Pulumi starts a provider without that flag.
    const child = fork(join(folder, `${module}.js`), {
        execArgv: [],
        stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    const callbacksById = new Map<number, (response: Response) => void>();
    child.on("message", (response: Response) => callbacksById.get(response.id)?.(response));
    child.once("exit", () => callbacksById.forEach((callback, id) => callback({ id, error: `${module} has exited` })));

    const call: Call<ChildMethods[Module]> = (method, ...args) =>
        new Promise((resolve, reject) => {
            const id = callbacksById.size;
            callbacksById.set(id, (response) => {
                if ("error" in response) reject(new Error(response.error));
                else resolve(response.value as never);
            });
            child.send({ id, method, args });
        });
    return action(call).finally(() => child.disconnect());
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
