import type { Prompt } from "ssh2";

/**
 * Responds to keyboard-interactive prompts. The first prompt for hidden input gets the password, and gets it again if
 * the server repeats that prompt for another account database, such as LDAP. Any other prompt is assumed to ask for a
 * one-time code or a new password, and gets an empty response.
 */
export class InteractivePrompts {
    /** The last prompt that could not be answered. */
    unansweredPrompt: string | undefined;
    private passwordPrompt: string | undefined;

    constructor(private readonly password: string | undefined) {}

    respondTo(prompts: readonly Prompt[]): string[] {
        return prompts.map(({ prompt, echo }) => {
            if (echo !== true) this.passwordPrompt ??= prompt;
            if (prompt === this.passwordPrompt && this.password !== undefined) return this.password;
            this.unansweredPrompt = prompt.trim();
            return "";
        });
    }
}
