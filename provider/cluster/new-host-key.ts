import { HostKeyError } from "../basics/errors";
import type { ControllerAddress } from "../model/inputs";

/**
 * Defers an SSH host key error of the target, the controller that an operation changes. The target may be a new machine on which the
 * cluster was restored. So the error is held back until the target has been checked against the expected cluster CA. That check logs
 * in to an unverified machine. The error is therefore thrown at once if the login has an SSH or sudo password and no other controller
 * is listed. (If others are listed, their operations send that password to the target anyway.)
 */
export class NewHostKey {
    error: HostKeyError | undefined;

    /** `target`: undefined if the operation may not reach the cluster through the target itself, or if no CA fingerprint is known. */
    constructor(
        private readonly target: ControllerAddress | undefined,
        private readonly candidates: readonly ControllerAddress[],
    ) {}

    readonly holdBack = (error: unknown): readonly ControllerAddress[] => {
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
