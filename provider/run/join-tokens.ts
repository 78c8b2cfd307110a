import type { JoinTokenState } from "../model/options/join-token";

/** What this run has seen of the program's `MkeJoinToken` resources. */
export class KnownJoinTokens {
    /** The owner IDs that have passed `check`. Pulumi also calls `diff` without it, for example in a refresh. */
    readonly declared = new Set<unknown>();
    /** The `TOKEN_INPUT`s of this run's creates, which Pulumi lists as pending too. */
    readonly ownCreates = new Set<unknown>();
    /** The tokens that were created, updated or found unchanged. They have the current controllers and credentials. */
    readonly applied: JoinTokenState[] = [];
}
