import { readDefinitions } from "../../../cli/runbook";

function firstShellBlock(text: string): string {
    return /```sh\n([^]*?)```/.exec(text)?.[1] ?? "";
}

/** Shell text that defines `reset_k0s`, a safer `k0s reset`: it unmounts volumes first, so that they are not erased. */
export function readResetFunction(): string {
    return firstShellBlock(readDefinitions("Resetting a host"));
}

/** Shell text that defines `etcd_api` and `etcd_members`. */
export function readEtcdFunctions(): string {
    return firstShellBlock(readDefinitions("Querying etcd"));
}
