/** Matchers for the steps of a volume's move, in their order. */
import type { Matcher } from "./events";

function isScriptWith(name: string, variable: string, value: string): Matcher {
    return ({ detail, values }) => detail === name && values?.[variable] === value;
}

function isRequest(pattern: RegExp): Matcher {
    return ({ detail }) => pattern.test(detail);
}

export const MOVE_STEPS = {
    "the reservation": isScriptWith("volume-copy", "ACTION", "reserve"),
    "the first copy": isScriptWith("volume-send", "PASS", "live"),
    "the last copy": isScriptWith("volume-send", "PASS", "final"),
    "the change to Retain": isRequest(/^PATCH .*\/persistentvolumes\//),
    "the volume's deletion": isRequest(/^DELETE .*\/persistentvolumes\//),
    "the check without a volume": isScriptWith("volume-send", "PASS", "confirm"),
    "the volume's creation": isRequest(/^POST .*\/persistentvolumes$/),
    "the copy's release": isScriptWith("volume-copy", "ACTION", "release"),
} as const;
