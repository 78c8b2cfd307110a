/**
 * An address can move to another machine during an operation, for example through DHCP. Another stack can also claim
 * the same machine. So a script verifies two values before it changes a host (safety.md 4):
 * - The machine ID.
 * - The token in the host's marker: a unique ID from the resource's `create`, not a k0s join token.
 */
import { adviceText, OtherMachineError } from "../../basics/errors";
import { MARKER_PATH } from "./probe";
import type { HostFacts } from "../../model/host";
import type { ScriptOutcome } from "./root-shell";
import type { ScriptVariables } from "./script-protocol";
import { keepsMachineId } from "../../model/membership/machine-id";

/** The values that a script expects to find on the host. */
export interface MachineIdentity {
    /** Empty if the machine has no ID, which skips the comparison. */
    readonly machineId: string;
    /**
     * The marker's token, or "" if the host must have no marker. Undefined skips the comparison, so that another
     * operation can write the marker meanwhile.
     */
    readonly token?: string;
}

/** The identity of the probed host that a plan is based on. */
export function machineIdentityOf({ machineId, marker }: Pick<HostFacts, "machineId" | "marker">): MachineIdentity {
    return { machineId, token: marker?.token ?? "" };
}

/** The exit code of `on_machine` in `scripts/prelude.sh` for a mismatch. */
const MISMATCH_EXIT_CODE = 86;
const MISMATCH_OUTPUT = /^another-machine\t(?<machineId>[^\t\n]*)\t(?<token>[^\t\n]*)\n$/;

/**
 * Keeps an operation's scripts from changing the wrong machine. The host must have the expected machine ID, and its
 * marker must hold either the token that the operation found there or one that the operation wrote.
 */
export class MachineGuard {
    private acceptedTokens: readonly string[] | undefined;

    constructor(private readonly machine: MachineIdentity) {
        this.acceptedTokens = machine.token === undefined ? undefined : [machine.token];
    }

    /** The variables to send with every script that changes the host. */
    get scriptVariables(): ScriptVariables {
        return {
            ON_MARKER: MARKER_PATH,
            ON_MACHINE: this.machine.machineId,
            // The `=` prefix distinguishes the empty token (no marker) from an empty list (no comparison).
            ON_TOKENS: (this.acceptedTokens ?? []).map((token) => `=${token}`).join("\n"),
        };
    }

    /**
     * Runs `change`, which sets the marker's token to `token` ("" means that it removes the marker). If `change`
     * throws, it may still have taken effect, so both the old and the new token remain acceptable.
     */
    async withTokenChange<T>(token: string, change: () => Promise<T>): Promise<T> {
        const previousTokens = this.acceptedTokens;
        if (previousTokens === undefined) return change();
        this.acceptedTokens = [...new Set([...previousTokens, token])];
        const result = await change();
        this.acceptedTokens = [token];
        return result;
    }

    /** Throws if the script reported a different machine, in which case it has changed nothing. */
    throwOnMismatch({ exitCode, stdout }: ScriptOutcome, stage: string, host: string): void {
        const mismatch = exitCode === MISMATCH_EXIT_CODE ? MISMATCH_OUTPUT.exec(stdout.toString())?.groups : undefined;
        if (mismatch === undefined) return;
        const { machineId = "", token = "" } = mismatch;
        const { machineId: expected } = this.machine;
        const hasDifferentId = !keepsMachineId(expected, machineId);
        throw otherMachineError(
            stage,
            host,
            hasDifferentId ? `machine ${machineId || "without a machine id"}` : `a machine ${describeMarker(token)}`,
            hasDifferentId ? `machine ${expected}` : `one ${describeMarker(this.acceptedTokens?.[0] ?? "")}`,
        );
    }
}

export function otherMachineError(stage: string, host: string, actual: string, expected: string): OtherMachineError {
    return new OtherMachineError({
        stage,
        host,
        what: `a different machine is at this address: ${actual}`,
        evidence: `this operation was planned for ${expected}`,
        advice: adviceText([
            "That machine was not changed.",
            "Either the address was reassigned during the operation (DNS, elastic IP or DHCP), or another " +
                "client claimed the machine.",
            "Check that `host` refers to the intended machine, then run again.",
        ]),
        topic: "other-machine",
    });
}

function describeMarker(token: string): string {
    return token === "" ? "that no resource owns" : `with the ownership ID ${token}`;
}
