import { LOG_VARIABLE } from "../../../provider/basics/log";

/** Sets the level of the loggers that are created from now on. Returns a function that restores the previous level. */
export function setLogLevel(level = "debug"): () => void {
    const previous = process.env[LOG_VARIABLE];
    process.env[LOG_VARIABLE] = level;
    return () => {
        if (previous === undefined) Reflect.deleteProperty(process.env, LOG_VARIABLE);
        else process.env[LOG_VARIABLE] = previous;
    };
}
