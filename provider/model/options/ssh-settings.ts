/** Matches a host or user name that is safe on a command line: no spaces, shell metacharacters or leading dash. */
export const SHELL_SAFE_NAME = /^[\w.:][\w.:@+-]*$/;

/** Applies unless `openSsh` is set. */
export const SSH_DEFAULTS = { user: "root", port: 22 } as const;

/** A dead connection is noticed after `count` unanswered probes, which are `interval` milliseconds apart. */
export const SSH_KEEPALIVE = { interval: 10_000, count: 3 } as const;
