/** Inputs of release 0.15.0 that have no effect, or that are errors because they gave up data. */
import { adviceToPaste, formatMessage } from "../basics/message";
import { type Fields, oneOf, type Shape, withSchema } from "./shape";

/** Accepts any value, and leaves it out of the validated inputs. */
export const withoutEffect: Shape = () => undefined;

const STANDARD_PROTECTION = formatMessage({
    what: 'cannot be "standard"',
    advice: [
        'Delete it, which selects "strict".',
        adviceToPaste(
            "To give up an application's local volumes, add:",
            'rules: [{ namespace: "…", volumes: "discard" }]',
        ),
    ],
});

const DELETE_LOCAL_DATA = formatMessage({
    what: "is not an input",
    advice: [
        adviceToPaste(
            "Use the nearest rule instead. It also deletes each replica's PersistentVolumeClaims, so that its peers restore it:",
            'rules: [{ volumes: "recreate", synced: "ready" }]',
        ),
        "Add `namespace` or `selector` to limit the rule to applications that resynchronise from their peers.",
    ],
});

const protectionLevel = oneOf("strict", "none");

const protection: Shape = withSchema({ ...protectionLevel.schema }, (value, path, report) => {
    if (value !== "standard") return protectionLevel(value, path, report);
    report(path, STANDARD_PROTECTION);
    return "strict";
});

const deleteLocalData: Shape = withSchema({ not: {} }, (value, path, report) => {
    report(
        path,
        value === false ? "is not an input; delete it, because false is the only behaviour" : DELETE_LOCAL_DATA,
    );
    return undefined;
});

/** The SDK validates these fields of `drain` too, because `check` cannot tell a program's value from a stored one. */
export const DATA_LOSS_FIELDS = {
    protection: { shape: protection, fallback: "strict" },
    deleteLocalData: { shape: deleteLocalData },
} as const satisfies Fields;
