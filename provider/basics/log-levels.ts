/** The log levels, from least to most verbose. */
export const LEVELS = ["quiet", "normal", "debug"] as const;
export type LogLevel = (typeof LEVELS)[number];
