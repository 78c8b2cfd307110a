import { listStoredKubeconfigs, type StoredKubeconfig } from "../provider/model/program/kubernetes-providers";
import { oncePerRun } from "./program-run";
import { isMocked } from "./sdk-internals";
import { readStoredState } from "./stored-state";

const usage = oncePerRun(() => ({ hasKubeconfig: false }));

/** Only a program that requests a kubeconfig pays for reading the state. */
export function noteKubeconfigRequest(): void {
    usage().hasKubeconfig = !isMocked();
}

export const readStoredKubeconfigs = oncePerRun(async () => listStoredKubeconfigs(await readStoredState()));

/** For a node's `intent`. Waits for the rest of the declarations that the program makes synchronously. */
export async function findUnpinnedKubeconfigs(): Promise<StoredKubeconfig[] | undefined> {
    await Promise.resolve();
    if (!usage().hasKubeconfig) return undefined;
    return (await readStoredKubeconfigs()).filter(({ isOfUnpinnedProvider }) => isOfUnpinnedProvider);
}
