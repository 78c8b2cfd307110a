import assert from "node:assert/strict";
import { type Bag, bagOf } from "../../../provider/model/bag";
import { SECRET_SIGNATURE } from "../../../provider/state/failed-update";

/** The engine passes outputs back to a dynamic provider as plain values. */
export function withoutSecretMarks(outs: Bag): Bag {
    const isSecret = (value: unknown): boolean => Object.keys(SECRET_SIGNATURE).every((key) => key in bagOf(value));
    return JSON.parse(JSON.stringify(outs), (_key, value: unknown) =>
        isSecret(value) ? bagOf(value)["value"] : value,
    ) as Bag;
}

/** The outputs that Pulumi stores after the update has failed with this message. */
export async function storedAfter(update: Promise<unknown>, message: RegExp): Promise<Bag> {
    await assert.rejects(update, message);
    const { properties } = bagOf(await update.catch((error: unknown) => ({ ...(error as object) })));
    assert.ok(properties !== undefined, "the failure stores no outputs");
    return withoutSecretMarks(bagOf(properties));
}
