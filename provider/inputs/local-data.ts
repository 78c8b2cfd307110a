import { toStoredDrain } from "../model/options/stored-drain";
import { isObject, type RawObject } from "../model/raw-object";
import { quote, type Shape, withSchema } from "./shape";

export const deleteLocalData: Shape = withSchema({ enum: [true, false, "recreate"] }, (value, path, report) => {
    if (typeof value !== "boolean" && value !== "recreate")
        report(path, `must be true, false or "recreate", got ${quote(value)}`);
    return value;
});

/** Makes the shape of `drain` return the stored form, and accept it too. */
export function withStoredLocalData(drainShape: Shape): Shape {
    return withSchema({ ...drainShape.schema }, (value, path, report) => {
        if (!isObject(value)) return drainShape(value, path, report);
        const { recreateClaims, ...others } = value;
        const isStoredForm = recreateClaims === true && others["deleteLocalData"] === true;
        const drain = isStoredForm ? { ...others, deleteLocalData: "recreate" } : value;
        return toStoredDrain(drainShape(drain, path, report) as RawObject);
    });
}
