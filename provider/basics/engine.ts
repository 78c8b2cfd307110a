import { connect } from "node:net";
import { MkeError } from "./errors";
import { withNextStep } from "./next-step";

/** Milliseconds to wait for the local kernel to refuse a connection to a closed port. */
const CONNECT_TIMEOUT = 2000;
/** Milliseconds between checks that the engine is still running. */
const WATCH_INTERVAL = 5000;

/** The Pulumi process that asked for this operation has ended; nothing new is started (safety.md 18). */
export class EngineGoneError extends MkeError {
    readonly kind = "engine-gone";
}

/**
 * Throws if the Pulumi engine that started this provider process no longer listens. That means that the CLI was killed,
 * so further changes to the cluster would not be recorded in the state. The engine's address is the last argument of a
 * dynamic provider process (observed.md 12); in other processes this does nothing. The error message states
 * `consequence`.
 */
export async function requireEngine(stage: string, consequence = "not started"): Promise<void> {
    const address = engineAddress(process.argv);
    if (address === undefined || !(await refusesConnections(address))) return;
    engineIsGone = true;
    throw new EngineGoneError({
        stage,
        what: `${consequence}, because the Pulumi CLI that requested it has exited`,
        advice: "Run `pulumi up` again (after `pulumi cancel`, if the engine asks for it): it resumes the interrupted operation.",
    });
}

let engineIsGone = false;
let runningOperations = 0;

/**
 * Runs a resource operation, whose error then states a next step. If the engine has exited, the process exits after its
 * last operation.
 */
export async function trackOperation<T>(operation: () => Promise<T>): Promise<T> {
    runningOperations += 1;
    try {
        return await operation();
    } catch (error) {
        throw withNextStep(error);
    } finally {
        runningOperations -= 1;
        if (engineIsGone) setImmediate(exitIfIdle);
    }
}

export function hasRunningOperations(): boolean {
    return runningOperations > 0;
}

/** Makes this process exit once its engine has exited and no operation is running. Nothing else would terminate it. */
export function watchEngine(): void {
    const address = engineAddress(process.argv);
    if (address === undefined) return;
    const isGone = twiceInARow(() => refusesConnections(address));
    const check = async (): Promise<void> => {
        engineIsGone ||= await isGone();
        if (engineIsGone) exitIfIdle();
    };
    setInterval(() => void check(), WATCH_INTERVAL).unref();
}

/** Requires two consecutive positive checks, because a provider that exits by mistake fails the whole update. */
export function twiceInARow(check: () => Promise<boolean>): () => Promise<boolean> {
    let count = 0;
    return async () => {
        count = (await check()) ? count + 1 : 0;
        return count >= 2;
    };
}

function exitIfIdle(): void {
    if (runningOperations === 0 && engineAddress(process.argv) !== undefined) process.exit(1);
}

interface Address {
    readonly host: string;
    readonly port: number;
}

export function engineAddress(argv: readonly string[]): Address | undefined {
    if (!argv[1]?.replaceAll("\\", "/").includes("/cmd/dynamic-provider")) return undefined;
    const match = /^(?<host>[^:]+):(?<port>\d+)$/.exec(argv.at(-1) ?? "");
    return match?.groups ? { host: match.groups["host"] ?? "", port: Number(match.groups["port"]) } : undefined;
}

/** Only ECONNREFUSED counts. A timeout or another error can be caused by this process or by a busy machine. */
function refusesConnections({ host, port }: Address): Promise<boolean> {
    return new Promise((resolve) => {
        const socket = connect({ host, port, timeout: CONNECT_TIMEOUT });
        const settle = (refused: boolean): void => {
            socket.destroy();
            resolve(refused);
        };
        socket.once("connect", () => settle(false));
        socket.once("error", ({ code }: NodeJS.ErrnoException) => settle(code === "ECONNREFUSED"));
        socket.once("timeout", () => settle(false));
    });
}
