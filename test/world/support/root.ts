import { join } from "node:path";

/** The root directory of the package. This file runs from `dist/test/world/support`. */
export const root = join(__dirname, "..", "..", "..", "..");
