import { isDeepStrictEqual } from "node:util";
import { type ReportProblem, type Shape, ignoreProblems } from "./shape";

/** Validator for a worker-only input on a controller: rejects every value. */
export function rejectOnController(value: unknown, path: string, report: ReportProblem): unknown {
    report(path, "applies only to workers");
    return value;
}

/** Validator for a controller-only input on a worker: accepts only the value `expected`. */
export function fixedOnWorker(expected: string | boolean): Shape {
    return (value, path, report) => {
        if (value !== expected) report(path, "applies only to controllers");
        return value;
    };
}

/** Like `fixedOnWorker`, for an object such as `backup`: every field must have its default value. */
export function defaultsOnlyOnWorker(shape: Shape): Shape {
    return (value, path, report) => {
        const valueWithDefaults = shape(value, path, report);
        if (!isDeepStrictEqual(valueWithDefaults, shape({}, path, ignoreProblems)))
            report(path, "applies only to controllers");
        return valueWithDefaults;
    };
}
