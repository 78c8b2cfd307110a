/** A host or user name that is one literal word to any shell, quoted or not, and is not an option. */
export const SHELL_SAFE_NAME = /^[\w.:][\w.:@+-]*$/;

/** Applies unless `openSsh` is set. */
export const DEFAULT_LOGIN = { user: "root", port: 22 } as const;
