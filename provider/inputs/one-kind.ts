import { isDeepStrictEqual } from "node:util";
import { type Report, type Shape, silent } from "./shape";

/** An input that only workers have. */
export function none(value: unknown, at: string, report: Report): unknown {
    report(at, "applies only to workers");
    return value;
}

/** One that only controllers have; workers have it with this one value. */
export function only(expected: string | boolean): Shape {
    return (value, at, report) => {
        if (value !== expected) report(at, "applies only to controllers");
        return value;
    };
}

/** An object that workers have, with every field as it is by default. */
export function onlyDefault(shape: Shape): Shape {
    return (value, at, report) => {
        const complete = shape(value, at, report);
        if (!isDeepStrictEqual(complete, shape({}, at, silent))) report(at, "applies only to controllers");
        return complete;
    };
}
