import { join } from "node:path";

/** The root directory of the package. Tests run from `dist/test`. */
export const root = join(__dirname, "..", "..", "..", "..");
