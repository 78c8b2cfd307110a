import { HostKeyError } from "../basics/errors";
import type { ControllerAddress } from "../model/inputs";

/**
 * Defers an SSH host key mismatch on the target, the controller that an operation changes. The target may be a new
 * machine on which the cluster was restored, so it is first checked against the expected cluster CA.
 *
 * That check logs in to an unverified machine, and could reveal an SSH or sudo password to it. The mismatch is
 * therefore thrown at once if the connection has such a password and the target is the only listed controller. If other
 * controllers are listed, their operations send the password to the target anyway.
 */
export class DeferredHostKeyMismatch {
    error: HostKeyError | undefined;

    /**
     * `target`: undefined if the operation may not reach the cluster through the target itself, or if no CA fingerprint
     * is known.
     */
    constructor(
        private readonly target: ControllerAddress | undefined,
        private readonly candidates: readonly ControllerAddress[],
    ) {}

    /** A `catch` handler for the search for controllers. Stores a deferrable error and returns no controllers. */
    readonly deferError = (error: unknown): readonly ControllerAddress[] => {
        const { target, candidates } = this;
        if (!(error instanceof HostKeyError) || target === undefined) throw error;
        const { password, sudoPassword } = target.connection;
        if ((password ?? sudoPassword) !== undefined && candidates.every(({ host }) => host === target.host))
            throw error;
        this.error = error;
        return [];
    };

    /** If the check of the target fails, reports the deferred host key error instead of that failure. */
    readonly rethrow = (error: unknown): never => {
        throw this.error ?? error;
    };
}
