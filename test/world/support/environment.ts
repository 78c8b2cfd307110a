/** Changes the provider's log level and other environment variables for the duration of a test. */
import { LOG_VARIABLE } from "../../../provider/basics/log";

/** Sets the level of the loggers that are created from now on. Returns a function that restores the previous level. */
export function setLogLevel(level = "debug"): () => void {
    return setEnvironment({ [LOG_VARIABLE]: level });
}

/** Sets the variables, and returns a function that restores their previous values. */
export function setEnvironment(values: Record<string, string>): () => void {
    const previous = { ...process.env };
    Object.assign(process.env, values);
    return () => {
        for (const name of Object.keys(values)) {
            if (previous[name] === undefined) Reflect.deleteProperty(process.env, name);
            else process.env[name] = previous[name];
        }
    };
}
