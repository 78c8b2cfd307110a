import { setEnvironment } from "./environment";

/** Runs Pulumi commands with the variable that confirms the changed SSH host keys of these machines. */
export function confirmingNewMachines<T>(
    machines: readonly { readonly address: string }[],
    commands: () => Promise<T>,
): Promise<T> {
    const restore = setEnvironment({ PULUMI_MKE_REMOVE_UNREACHABLE: machines.map(({ address }) => address).join() });
    return commands().finally(restore);
}
