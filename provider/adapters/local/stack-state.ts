import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { bagOf } from "../../model/bag";

const TIMEOUT = 30_000;
const MAX_STATE_BYTES = 2 ** 29;

export interface StoredResource {
    readonly urn: string;
    /** The resource's stored `host` output. */
    readonly host: unknown;
    readonly retainOnDelete: boolean;
}

/** The resources in a stack's state, from the Pulumi CLI on PATH. Secrets stay encrypted. Undefined if the state cannot be read. */
export async function storedResources(stack: string): Promise<StoredResource[] | undefined> {
    const args = ["stack", "export", "--non-interactive", `--stack=${stack}`];
    const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "true" };
    try {
        const { stdout } = await promisify(execFile)("pulumi", args, {
            env,
            timeout: TIMEOUT,
            maxBuffer: MAX_STATE_BYTES,
        });
        const { resources } = bagOf(bagOf(JSON.parse(stdout))["deployment"]);
        if (!Array.isArray(resources)) return undefined;
        return resources.map(bagOf).map((one) => ({
            urn: String(one["urn"]),
            host: bagOf(one["outputs"])["host"],
            retainOnDelete: one["retainOnDelete"] === true,
        }));
    } catch {
        return undefined;
    }
}
