import { HostKeyError } from "../basics/errors";
import type { ControllerAddress } from "../model/inputs";

/**
 * A target with a new host key may be a new machine on which the cluster was restored. It can prove that with the cluster's keys, so the
 * error is held back until it has been asked, unless that would send it a password that no other node's operation sends it.
 */
export class NewHostKey {
    error: HostKeyError | undefined;

    /** `target`: undefined if it cannot be its own helper, or if no CA is pinned. */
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

    /** If the target proves nothing, its key is the error to report. */
    readonly rethrow = (error: unknown): never => {
        throw this.error ?? error;
    };
}
