import type { HostFacts } from "../host";
import type { HookInputs } from "../inputs";

/** The conditions under which `hooks.leaveBalancer` succeeded on a controller. If one changes, the hook must run again. */
export interface WithdrawalReceipt {
    readonly commands: HookInputs["leaveBalancer"];
    /** A reboot may undo the commands. */
    readonly bootId: HostFacts["bootId"];
    readonly k0sState: HostFacts["status"]["state"];
}

/** By member ID: the controllers that a run has withdrawn. The value is undefined until the hook has succeeded. */
export type WithdrawalReceipts = Map<string, WithdrawalReceipt | undefined>;
