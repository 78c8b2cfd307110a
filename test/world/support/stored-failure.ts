/** Reads the outputs that Pulumi stores after a failed update. */
import assert from "node:assert/strict";
import { type RawObject, objectOrEmpty } from "../../../provider/model/raw-object";
import { SECRET_SIGNATURE } from "../../../provider/state/failed-update";

/** Unwraps secrets, because the engine passes outputs back to a dynamic provider as plain values. */
export function withoutSecretMarks(outs: RawObject): RawObject {
    const isSecret = (value: unknown): boolean =>
        Object.keys(SECRET_SIGNATURE).every((key) => key in objectOrEmpty(value));
    return JSON.parse(JSON.stringify(outs), (_key, value: unknown) =>
        isSecret(value) ? objectOrEmpty(value)["value"] : value,
    ) as RawObject;
}

/** Asserts that the update fails with this message, and returns the outputs that Pulumi would store. */
export async function outputsAfterFailure(update: Promise<unknown>, message: RegExp): Promise<RawObject> {
    await assert.rejects(update, message);
    const { properties } = objectOrEmpty(await update.catch((error: unknown) => ({ ...(error as object) })));
    assert.ok(properties !== undefined, "the failure stores no outputs");
    return withoutSecretMarks(objectOrEmpty(properties));
}
