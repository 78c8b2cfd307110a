/** Runs k0sctl, the baseline of the benchmarks that use lab machines. */
import { execFile } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { messageOf } from "../../../provider/basics/errors";
import { LAB_DIR, type Machine } from "../lab/machines";
import { withTempFolder } from "./setup";

const MAX_OUTPUT_BYTES = 64 * 1024 * 1024;
/** k0sctl logs to stdout, and its last lines have the error. */
const ERROR_LINES = 15;

export class K0sctlError extends Error {}

/** Repeats a measurement in which k0sctl has failed, and prints each of its errors. */
export async function repeatIfK0sctlFails<T>(measure: () => Promise<T>, attempts = 3): Promise<T> {
    try {
        return await measure();
    } catch (error) {
        if (!(error instanceof K0sctlError) || attempts <= 1) throw error;
        console.error(`${error.message}\nRepeating the run.`);
        return repeatIfK0sctlFails(measure, attempts - 1);
    }
}

/** For a step on the cluster that k0sctl has left. k0sctl can exit with 0 although etcd no longer responds. */
export function blameK0sctl(step: Promise<void>): Promise<void> {
    return step.catch((error: unknown) => {
        throw new K0sctlError(`the cluster fails after k0sctl apply:\n${messageOf(error)}`);
    });
}

/** Returns the fields that every entry of `spec.hosts` in a k0sctl.yaml needs. */
export function k0sctlHost({ address }: Machine, { isWorker }: { isWorker: boolean }): object {
    return {
        role: isWorker ? "worker" : "controller+worker",
        ssh: { address, user: "root", keyPath: join(LAB_DIR, "key") },
    };
}

/** Runs `k0sctl apply` for a k0sctl.yaml with this `spec`. */
export function k0sctlApply(k0sctl: string, spec: object, ...flags: readonly string[]): Promise<void> {
    return withTempFolder(async (folder) => {
        const config = join(folder, "k0sctl.yaml");
        await writeFile(config, JSON.stringify({ apiVersion: "k0sctl.k0sproject.io/v1beta1", kind: "Cluster", spec }));
        const env = {
            ...process.env,
            DISABLE_TELEMETRY: "true",
            DISABLE_UPGRADE_CHECK: "true",
            // The file starts empty, because a recreated lab machine has a new host key at the same address.
            SSH_KNOWN_HOSTS: join(folder, "known_hosts"),
        };
        await promisify(execFile)(k0sctl, ["apply", ...flags, "--config", config], {
            env,
            maxBuffer: MAX_OUTPUT_BYTES,
        }).catch((error: unknown) => {
            const { code, stdout, stderr } = error as { code?: unknown; stdout: string; stderr: string };
            // Without an exit code, k0sctl has not run, and another attempt cannot help.
            if (typeof code !== "number") throw error;
            const lines = `${stdout}${stderr}`.trimEnd().split("\n").slice(-ERROR_LINES);
            throw new K0sctlError([`k0sctl apply exited with ${code}:`, ...lines].join("\n"));
        });
    });
}
