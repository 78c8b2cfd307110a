import { isDeepStrictEqual } from "node:util";
import { type Report, type Shape, silent } from "./shape";

/** Validator for a worker-only input on a controller: rejects every value. */
export function none(value: unknown, at: string, report: Report): unknown {
    report(at, "applies only to workers");
    return value;
}

/** Validator for a controller-only input on a worker: accepts only the default, `expected`. */
export function only(expected: string | boolean): Shape {
    return (value, at, report) => {
        if (value !== expected) report(at, "applies only to controllers");
        return value;
    };
}

/** Like `only`, for an object such as `backup`: every field must have its default value. */
export function onlyDefault(shape: Shape): Shape {
    return (value, at, report) => {
        const complete = shape(value, at, report);
        if (!isDeepStrictEqual(complete, shape({}, at, silent))) report(at, "applies only to controllers");
        return complete;
    };
}
