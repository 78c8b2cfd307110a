import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { engineAddress } from "../../basics/engine";
import { objectOrEmpty, type RawObject } from "../../model/raw-object";

const EXPORT_TIMEOUT_MS = 30_000;
const MAX_STATE_BYTES = 2 ** 29;

export interface StoredResource {
    readonly urn: string;
    readonly outputs: RawObject;
    readonly retainOnDelete: boolean;
}

/**
 * The resources in a stack's state, from the Pulumi CLI on PATH. Secrets stay encrypted. Undefined if the state cannot
 * be read, or if Pulumi did not start this process.
 */
export async function readStackResources(stack: string): Promise<StoredResource[] | undefined> {
    if (engineAddress(process.argv) === undefined) return undefined;
    const args = ["stack", "export", "--non-interactive", `--stack=${stack}`];
    const env = { ...process.env, PULUMI_SKIP_UPDATE_CHECK: "true" };
    try {
        const { stdout } = await promisify(execFile)("pulumi", args, {
            env,
            timeout: EXPORT_TIMEOUT_MS,
            maxBuffer: MAX_STATE_BYTES,
        });
        const { resources } = objectOrEmpty(objectOrEmpty(JSON.parse(stdout))["deployment"]);
        if (!Array.isArray(resources)) return undefined;
        return resources.map(objectOrEmpty).map((resource) => ({
            urn: String(resource["urn"]),
            outputs: objectOrEmpty(resource["outputs"]),
            retainOnDelete: resource["retainOnDelete"] === true,
        }));
    } catch {
        return undefined;
    }
}
